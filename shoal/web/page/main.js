// The player: loads the journal from the server or from the HTML file, and renders it at one point in time.
import { html, nothing, render } from "./vendor/lit-html.js";
import { drawLatencies } from "./charts.js";
import { connections, stepper, stepsSoFar } from "./connections.js";
import { details, lists } from "./details.js";
import { diagram } from "./diagram.js";
import { asTable, calls, drawing, isWide, rowsOf } from "./drawing.js";
import { eventsOf } from "./events.js";
import { showExperiments } from "./experiments.js";
import { Journal } from "./journal.js";
import { LOOKS, SIGNS, prose } from "./parts.js";
import { Plots } from "./plots.js";
import { forks, report } from "./run.js";
import { sequence, storiesOf } from "./sequence.js";
import { FLIGHT_S, Sparks } from "./sparks.js";
import { WORDS, counted, headline, swarmAt } from "./swarm.js";
import { SystemView } from "./system.js";
import { connectTerminal, socketTo } from "./terminal.js";
import { timeline } from "./timeline.js";

const RENDER_MS = 150; // the minimum interval between DOM updates; the canvas is redrawn every frame
const LATE_S = 0.7; // live packets are drawn with this delay, so that all nodes have reported them
const FIRST_S = 0.3; // a run opens at this time, by which every host has been polled once
const NOTICE_MS = 8000;
const LANES_MAX = 500;
const NEEDS_TOKEN = "Each tab needs the whole address that Shoal has printed, with its token. `shoal web` prints a new one.";

class Page {
  about = null;
  mode = "live"; // or "playing", or "paused"
  moment = 0;
  speed = 1;
  selection = {}; // {host, peer}, {host, container}, {network}, {packet} or {connection, step}
  filter = ""; // of the list of connections
  watched = "";
  span = [-Infinity, Infinity];
  duration = 20;
  lanes = []; // network names in order of first appearance, so that lanes keep their positions
  rows = new Map(); // the most lines that each host's containers have needed, so that the cards never shrink
  notice = "";
  unanswered = []; // the commands that the server still runs, the oldest first
  isWhole = false; // whether the message diagram has all its lines, or its excerpt
  story = null; // the trace that the user has chosen, and the one that was the newest then
  timesCalls = false; // whether the user has asked for the durations of calls
  sparks = new Sparks();
  plots = new Plots();

  get begin() {
    return Math.max(this.journal.begin, this.about.origin ?? 0);
  }

  get canAct() {
    return this.about.can_act && !this.about.run && this.mode === "live" && !this.isLost;
  }

  get step() {
    return this.selection.connection?.value.steps[this.selection.step];
  }

  clock(at) {
    return this.about.origin === null ? new Date(1000 * at).toTimeString().slice(0, 8) : `${(at - this.about.origin).toFixed(2).replace("-0.00", "0.00")} s`;
  }

  shoal(words) {
    return this.about.command.replace("{}", () => words);
  }

  // -- the journal

  take(message) {
    if ("reply" in message) {
      this.unanswered.shift();
      return this.notify(message.reply);
    }
    const isFirst = !this.about;
    if (message.about) Object.assign(this, { about: message.about, journal: new Journal() });
    this.journal.take(message);
    Object.assign(WORDS, message.about?.words);
    if (message.about?.run) {
      const { steps, failures } = this.about.run.result, origin = this.about.origin;
      const events = [...steps.map((step) => [step.began, step.what]), ...failures.map((failure) => [failure.at, failure.kind === "undecided" ? failure.text : `FAILED: ${failure.text}`])];
      this.journal.take({ ...message, records: events.map(([at, text]) => [origin + at, "event", "", text]) });
      const { system, faults } = this.about.run, fault = system && faults[0], opensAt = fault ? (fault.from + fault.until) / 2 : failures[0]?.at ?? FIRST_S;
      Object.assign(this, { mode: "paused", report: report(this), system: system && new SystemView(this), moment: isFirst ? origin + opensAt : this.moment });
    }
    this.isStale = true;
    if (!isFirst) return;
    this.change({});
    listen(this);
  }

  connect() {
    sessionStorage.token = new URLSearchParams(location.search).get("token") ?? sessionStorage.token;
    history.replaceState(null, "", "/"); // hide the token, as the screen may be projected
    this.socket = socketTo("journal");
    this.socket.onopen = document.onvisibilitychange = () => this.send();
    this.socket.onmessage = ({ data }) => this.take(JSON.parse(new TextDecoder().decode(data)));
    this.socket.onclose = () => (this.about ? this.change({ isLost: true }) : document.body.append(NEEDS_TOKEN));
  }

  /** Sends the server the page's visibility and what it watches, and an optional command. */
  send(command = "") {
    if (this.socket?.readyState !== WebSocket.OPEN || this.unanswered.includes(command)) return;
    this.socket.send(JSON.stringify({ is_visible: !document.hidden, watched: this.watched, times_calls: this.timesCalls, command }));
    if (!command) return;
    this.unanswered.push(command);
    clearTimeout(this.noticeTimer);
    this.change({ notice: "One moment ..." });
  }

  notify(text) {
    clearTimeout(this.noticeTimer);
    if (text) this.noticeTimer = setTimeout(() => this.notify(""), NOTICE_MS);
    Object.assign(this, { notice: text, isStale: true });
  }

  // -- user actions

  select(selection) {
    if (document.activeElement.closest(".board")) this.cameFrom = document.activeElement;
    this.change({ selection });
    document.getElementById("details").focus({ preventScroll: true });
    document.getElementById("details").scrollIntoView({ block: "nearest" });
  }

  watch(network) {
    this.watched = this.watched === network ? "" : network;
    this.send();
    this.select(this.watched ? { network } : {});
  }

  /** Shows the plots of a link, a port or a pair. */
  plot(subject) {
    this.plots.choose(subject);
    this.change({});
    document.querySelector(".plots")?.scrollIntoView({ block: "nearest" });
  }

  timeCalls(isOn) {
    this.change({ timesCalls: isOn });
    this.send();
  }

  showPacket(packet, moment = packet.at + FLIGHT_S / 2) {
    this.goTo(moment);
    this.select({ packet });
  }

  /** Shows a connection's first step, on the swarm as it was then. */
  showConnection(connection) {
    this.cameFrom = document.activeElement;
    this.wasLive = this.selection.connection ? this.wasLive : this.mode === "live";
    this.change({ selection: { connection, step: 0 }, moment: connection.at + (this.about.run ? 0 : FIRST_S), mode: "paused" });
    document.getElementById("stepper").focus({ preventScroll: true });
    document.querySelector(".drawing").scrollIntoView();
  }

  stepBy(way) {
    const { connection, step } = this.selection;
    if (connection.value.steps[step + way]) this.change({ selection: { connection, step: step + way } });
  }

  closeConnection() {
    this.change({ selection: {}, mode: this.wasLive ? "live" : this.mode });
    this.cameFrom?.focus();
  }

  goTo(moment) {
    this.change({ moment, mode: "paused" });
  }

  goLive() {
    this.change({ mode: "live", speed: 1 });
  }

  playOrPause() {
    if (this.about.run && this.moment >= this.journal.now) this.moment = this.begin;
    this.change({ mode: this.mode === "paused" ? "playing" : "paused" });
  }

  toEvent(way) {
    const events = eventsOf(this.journal).filter(({ at }) => at >= this.begin);
    const event = way > 0 ? events.find(({ at }) => at > this.moment) : events.findLast(({ at }) => at <= this.moment - 1e-5);
    this.goTo(event?.at ?? way * Infinity);
  }

  async openTerminal(node, container) {
    (await this.terminal?.connected)?.();
    this.change({ terminal: node ? { title: container ? `Terminal in ${container}` : `Docker on ${node}` } : null });
    if (!node) return document.getElementById("details").focus();
    scrollTo(0, 0); // keep the drawing in view, to show the effects of commands
    this.terminal.connected = connectTerminal(document.getElementById("terminal"), node, container);
  }

  // -- rendering

  change(changes) {
    Object.assign(this, changes, { isStale: false, renderedAt: performance.now() });
    this.moment = this.mode === "live" ? this.journal.now : Math.min(this.journal.now, Math.max(this.begin, this.moment));
    const swarm = swarmAt(this.journal, this.moment);
    this.lanes = [...new Set([...(this.lanes.length < LANES_MAX ? this.lanes : []), ...swarm.networks.map((network) => network.name)])];
    this.rows = new Map(swarm.hosts.map((host) => [host.name, Math.max(this.rows.get(host.name) ?? 0, rowsOf(host))]));
    document.title = `${this.about.title} - Shoal`;
    render(view(this, swarm), document.body);
    this.sparks.measure(document.querySelector(".board"));
    drawLatencies();
  }

  /** Renders one animation frame. `passed` is the time since the previous frame, in seconds. */
  animate(passed) {
    const { journal } = this;
    if (this.mode === "playing") {
      Object.assign(this, { moment: this.moment + passed * this.speed, isStale: true });
      if (this.moment >= journal.now && (this.about.run || this.speed >= 1)) this.mode = this.about.run ? "paused" : "live";
    }
    // Don't re-render during a click, or the button could move or change before it is released.
    if (this.isStale && performance.now() - this.renderedAt > RENDER_MS && !document.querySelector("button:active")) this.change({});
    // In live mode, the packet animation has its own smooth clock, because the journal's time jumps.
    const smooth = this.sparksAt + passed, late = journal.now - LATE_S, isVirtual = this.about.origin !== null;
    this.sparksAt = this.mode !== "live" ? this.moment : Math.abs(smooth - late) < 0.3 || (isVirtual && journal.now === this.seenNow) ? smooth : late;
    this.seenNow = journal.now;
    this.sparks.draw(journal, this.sparksAt, (packet) => (this.watched ? packet.value.network === this.watched : this.about.run), this.selection.packet, stepsSoFar(this.selection));
  }
}

/** Returns a run's failures. A fork omits a fault, so its unmet step expectations do not count. */
function failuresOf({ run, is_fork: isFork }) {
  return run?.result.failures.filter((failure) => failure.kind !== "undecided" && !(isFork && failure.kind === "step")) ?? [];
}

function verdictOf(about) {
  const { verdict, failures } = about.run.result, isOnlyMissed = verdict === "failed" && !failuresOf(about).length;
  const [look, words] = isOnlyMissed ? ["", `${counted(failures.length, "step")} not as the scenario expects`]
    : [LOOKS[verdict], verdict.toUpperCase()];
  return html`<a class="chip ${look}" href="#result">${about.is_fork ? "Fork: " : ""}${words}</a>`;
}

function headlineOf(page, swarm) {
  const failed = failuresOf(page.about).findLast((failure) => page.about.origin + failure.at <= page.moment + 1e-3);
  if (page.isLost && page.mode === "live") return ["bad", "The cluster or its page has stopped. This is the last that was seen."];
  const { verdict, undecided, lasted_s: lasted } = page.about.run?.result ?? {};
  if (verdict === "undecided" && !page.system && page.about.origin + lasted <= page.moment + 1e-3) return ["warning", `Not decided: ${undecided[0]}`];
  const [level, message] = headline(swarm);
  // Below the verdict on the user's system, a colour would read as a second verdict.
  if (page.system) return ["plain", level === "good" ? "At this moment, all hosts run, and no network fault is active." : `At ${page.clock(page.moment)}: ${message}`];
  if (failed) return ["bad", `Failed at ${failed.at.toFixed(2)} s: ${failed.text}`];
  return [verdict === "passed" && level === "bad" ? "warning" : level, message];
}

/** Renders the verdict on the user's system, its plots or its message diagram, and the result. The replay follows them. */
function systemFirst(page) {
  const { about, system, report: result } = page, { sentence } = about.run.system ?? about.run.diagram;
  const look = about.run.system?.has_unjudged_errors ? "warning" : LOOKS[about.run.result.verdict];
  return html`<p class="headline verdict ${look} ${sentence.length > 90 || !system ? "long" : ""}" role="status" aria-label="Verdict"><span aria-hidden="true">${SIGNS[look]}</span> ${system ? prose(sentence) : sentence}</p>
    ${system?.content ?? diagram(page)} ${result} <h2 id="replay" class="part">Replay: ${system ? "the hosts and their packets" : "the nodes and their messages"}</h2>`;
}

function view(page, swarm) {
  const { about, terminal } = page, [level, message] = headlineOf(page, swarm), hasSystem = page.system || about.run?.diagram;
  const plots = page.plots.view(page, swarm); // before the drawing, which marks the plotted link
  const isListFirst = !page.selection.host && !page.selection.packet;
  const containers = swarm.hosts.reduce((sum, host) => sum + host.containers.length, 0);
  return html`<header><h1>${about.title}</h1>
      <span class="soft">${about.is_lab ? "" : `${counted(swarm.hosts.length, "host")}, ${counted(containers, "container")}`}${about.can_act || about.run ? "" : ", read-only"}</span>
      ${about.run ? verdictOf(about)
        : html`<b class="chip ${page.mode === "live" ? "" : "past"}">${page.isLost ? "stopped" : page.mode === "live" ? "● live" : `the past: ${page.clock(page.moment)}`}</b>`}</header>
    <main>
      ${hasSystem ? systemFirst(page) : nothing}
      <p class="headline ${level} ${message.length > 70 ? "long" : ""}" role="status" aria-label="Status" title=${message}><span aria-hidden="true">${SIGNS[level]}</span> ${prose(message)}</p>
      ${swarm.late ? html`<p class="cost" role="status" aria-label="Lateness">⚠ ${swarm.late}. These figures cover the last minute.</p>` : nothing}
      <div class="columns ${isWide(page, swarm) ? "wide" : ""}"><div class="top">${drawing(page, swarm)} ${stepper(page)}</div>
      <div class="rest">${timeline(page)} ${plots} ${calls(page, swarm)} ${asTable(page, swarm)} ${hasSystem ? nothing : page.report}</div>
      <div class="side">${isListFirst ? connections(page) : nothing} ${details(page, swarm)} ${isListFirst ? nothing : connections(page)}
      ${page.watched && !about.run ? html`<p class="cost">You watch <b>${page.watched}</b>. All packets leave the kernel's fast path: large transfers are slower.
        <button @click=${() => page.watch(page.watched)}>Stop watching</button></p>` : nothing}
      ${about.run ? forks(page) : nothing} ${lists(page, swarm)}</div></div>
      ${sequence(page)}
      ${terminal ? html`<section class="box docked" aria-label="Terminal"><div class="controls"><h2>${terminal.title}</h2><span class="soft">Shift+Tab leaves it.</span>
        ${storiesOf(page).length ? html`<button @click=${() => document.getElementById("sequence").scrollIntoView()}>Show what it has caused</button>` : nothing}
        <button @click=${() => page.openTerminal()}>Close the terminal</button></div><div id="terminal"></div></section>` : nothing}
      <p class="notice ${page.notice && "shown"}" role="status" aria-label="Answer">${page.notice}</p>
    </main>`;
}

function listen(page) {
  const hostAt = (event) => document.elementFromPoint(event.clientX, event.clientY)?.closest(".host")?.dataset.host;
  const pointOf = ({ clientX, clientY }) => {
    const { left, top } = document.querySelector(".board").getBoundingClientRect();
    return { x: clientX - left, y: clientY - top };
  };
  let from;
  onpointerdown = (event) => {
    const point = pointOf(event), lane = event.target.closest(".cell")?.parentElement;
    const packet = event.target.closest(".board") && page.sparks.packetAt(point.x, point.y);
    from = page.canAct && !packet && hostAt(event);
    if (packet) page.showPacket(packet, page.sparksAt);
    else if (lane && lane.dataset.network !== page.watched) page.watch(lane.dataset.network);
    if (page.notice) page.notify("");
  };
  onpointermove = (event) => (page.sparks.drag = from ? { host: from, ...pointOf(event) } : null);
  onpointerup = onpointercancel = (event) => {
    if (from && hostAt(event) && hostAt(event) !== from) page.select({ host: from, peer: hostAt(event) });
    from = page.sparks.drag = null;
  };
  onkeydown = ({ key, target, ctrlKey, altKey, metaKey }) => {
    if (ctrlKey || altKey || metaKey || target.closest("select, [type=search], #terminal")) return;
    if (key === "p") page.playOrPause();
    if (key === "," || key === ".") page.toEvent(key === "." ? 1 : -1);
    if (key === "Escape" && page.step) page.closeConnection();
    else if (key === "Escape") {
      page.change({ selection: {}, notice: "" });
      page.cameFrom?.focus();
    }
  };
  document.querySelector(".scrolls").onscroll = () => page.sparks.measure(document.querySelector(".board"));
  onresize = matchMedia("(prefers-color-scheme: dark)").onchange = () => (page.isStale = true);
}

const page = (window.shoal = new Page()); // for the browser's console
const inside = JSON.parse(document.getElementById("journal").textContent || "null");
if (inside?.tried) showExperiments(inside.tried);
else if (inside) page.take(inside);
else page.connect();
let before = null;
requestAnimationFrame(function frame(now) {
  requestAnimationFrame(frame);
  if (!page.about) return;
  page.animate(Math.min(0.25, (now - (before ?? now)) / 1000));
  before = now;
});
