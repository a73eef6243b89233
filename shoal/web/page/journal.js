// Stores the records of ../journal.py, and looks up the state at any time. It uses no browser APIs.

const KEPT_MAX = { packet: 10000, connection: 500, load: 2400, calls: 20000 };

/** Returns how many entries of a list sorted by time are at or before `at` (binary search). */
function countUntil(entries, at) {
  let low = 0, high = entries.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (entries[middle].at <= at) low = middle + 1;
    else high = middle;
  }
  return low;
}

export class Journal {
  begin = 0;
  now = 0;
  #histories = new Map(); // kind -> key -> [{at, value}]; events, unlike states, have the key ""

  #of(kind) {
    if (!this.#histories.has(kind)) this.#histories.set(kind, new Map());
    return this.#histories.get(kind);
  }

  /** Adds the records of a server message, and evicts those that the server has evicted. */
  take({ begin, now, records }) {
    this.begin = begin ?? now;
    this.now = now;
    for (const [at, kind, key, value] of records) {
      const entries = this.#of(kind).get(key) ?? [];
      entries.splice(countUntil(entries, at), 0, { at, value });
      this.#of(kind).set(key, entries);
    }
    for (const [kind, histories] of this.#histories) {
      for (const [key, entries] of histories) {
        const old = countUntil(entries, this.begin - 1e-6);
        const stillHolds = key && old && entries[old - 1].value !== null;
        entries.splice(0, Math.max(stillHolds ? old - 1 : old, entries.length - (KEPT_MAX[kind] ?? Infinity)));
        if (!entries.length) histories.delete(key);
      }
    }
  }

  get size() {
    return [...this.#histories.values()].flatMap((histories) => [...histories.values()]).reduce((sum, entries) => sum + entries.length, 0);
  }

  /** Returns the states of one kind at a given time, as a Map by key. */
  at(kind, moment) {
    const found = new Map();
    for (const [key, entries] of this.#of(kind)) {
      const value = entries[countUntil(entries, moment) - 1]?.value ?? null;
      if (value !== null) found.set(key, value);
    }
    return found;
  }

  /** Returns the events of one kind in the interval (after, until]. */
  between(kind, after, until) {
    const entries = this.#of(kind).get("") ?? [];
    return entries.slice(countUntil(entries, after), countUntil(entries, until));
  }

  /** Returns the intervals in which states of one kind held: {from, until, value, isOver}. */
  spans(kind) {
    return [...this.#of(kind).values()].flatMap((entries) =>
      entries.flatMap(({ at, value }, n) => (value === null ? [] : [{ from: at, until: entries[n + 1]?.at ?? this.now, value, isOver: n + 1 < entries.length }])));
  }
}
