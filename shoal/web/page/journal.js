// Keeps the records of ../journal.py, and says what held at any moment. It needs no browser.

const PACKETS_MAX = 10000;

/** Returns how many entries of a sorted list are not later than a moment. */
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
  #histories = new Map(); // kind -> key -> [{at, value}]; what happens, and does not hold, has the key ""

  #of(kind) {
    if (!this.#histories.has(kind)) this.#histories.set(kind, new Map());
    return this.#histories.get(kind);
  }

  /** Takes a message of the server, and forgets what the server has forgotten. */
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
        entries.splice(0, Math.max(stillHolds ? old - 1 : old, kind === "packet" ? entries.length - PACKETS_MAX : 0));
        if (!entries.length) histories.delete(key);
      }
    }
  }

  get size() {
    return [...this.#histories.values()].flatMap((one) => [...one.values()]).reduce((sum, one) => sum + one.length, 0);
  }

  /** Returns all of one kind that held at a moment, by key. */
  at(kind, moment) {
    const found = new Map();
    for (const [key, entries] of this.#of(kind)) {
      const value = entries[countUntil(entries, moment) - 1]?.value ?? null;
      if (value !== null) found.set(key, value);
    }
    return found;
  }

  /** Returns what happened after one moment, up to another. */
  between(kind, after, until) {
    const entries = this.#of(kind).get("") ?? [];
    return entries.slice(countUntil(entries, after), countUntil(entries, until));
  }

  /** Returns each time in which something held: {from, until, value}. */
  spans(kind) {
    return [...this.#of(kind).values()].flatMap((entries) =>
      entries.flatMap(({ at, value }, n) => (value === null ? [] : [{ from: at, until: entries[n + 1]?.at ?? this.now, value }])));
  }
}
