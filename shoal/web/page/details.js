// The details panel, with the selected item and its actions, and the lists of faults, drops and events.
import { html, nothing } from "./vendor/lit-html.js";
import { containerRow } from "./drawing.js";
import { eventsOf, lastEvents } from "./events.js";
import { action, byName, choice, command } from "./parts.js";
import { download } from "./saving.js";
import { withSiteNames } from "./sites.js";
import { LOST_S, WORDS, counted, faultText, groupedBy, withoutIds } from "./swarm.js";
import { addressesIn, driverOf, faultsOf, kindOf, problemOf, stateOf } from "./swarm_text.js";

const LINES = 5;
const HOST_LIST = /[\w.-]+(,(your machine|[\w.-]+))+/g; // as in the text of a fault
const DURATIONS = [5, 20, 60, 300].map((seconds) => [seconds, `${seconds} s`]);

function terminalButton(page, host, container, then) {
  if (!page.canAct) return nothing;
  return html`<div class="action"><button @click=${() => page.openTerminal(host, container)}>Terminal</button>
    ${command(page, `eval "$(${page.shoal(`env ${host}`)})"${then}`)}</div>`;
}

function chaos(page, { name, state }, hosts) {
  if (state === "dead") return action(page, "Restart", `restart ${name}`);
  if (state === "frozen") return action(page, "Resume", `resume ${name}`);
  const peer = page.selection.peer ?? "", duration = `--for ${page.duration}s`;
  const scope = `--on ${name} ${peer && `--peer ${peer} `}${duration}`;
  const peers = [["", "all other hosts"], ...hosts.filter((other) => other.name !== name).map((other) => [other.name, other.name])];
  return html`<p class="controls">${choice(`Between ${name} and`, peers, peer, (chosen) => page.change({ selection: { host: name, peer: chosen } }))}
      ${choice("Duration", DURATIONS, page.duration, (chosen) => page.change({ duration: chosen }))}</p>
    ${action(page, "Cut", `chaos partition ${name} ${peer && `${peer} `}${duration}`)}
    ${action(page, "Delay", `chaos delay 200ms ${scope}`)}
    ${action(page, "Lose", `chaos loss 30% ${scope}`)}
    ${peer ? nothing : [
      action(page, "Freeze", `pause ${name} ${duration}`),
      action(page, "Kill", `kill ${name} ${duration}`),
      action(page, "Restart", `restart ${name}`),
      terminalButton(page, name, "", ""),
    ]}`;
}

function ofHost(page, host, hosts) {
  return [`Host ${host.name}`, html`<p>${[stateOf(host), host.site && `in ${host.site}`, host.role, host.address, host.address6, problemOf(host)].filter(Boolean).join(", ")}</p>
    ${page.canAct ? chaos(page, host, hosts) : page.about.can_act && !page.about.run ? html`<p class="soft">This is the past. Press Live to break something.</p>` : nothing}
    ${page.selection.peer ? nothing : html`<ul>${byName(host.containers, (container) => containerRow(page, host, container))}</ul>`}`];
}

function ofContainer(page, host, container) {
  const quoted = /^[\w.-]+$/.test(container.name) ? container.name : `'${container.name.replaceAll("'", "'\\''")}'`;
  return [`Container ${container.name}`, html`<p>A ${kindOf(container)} on ${host.name}, of the image ${container.image}. It is ${container.status}.</p>
    ${container.faults.length ? html`<p class="warning">⚠ ${faultsOf(container)}</p>` : nothing}
    <ul>${Object.keys(container.addresses).map((network) => html`<li>${addressesIn(container, network).join(" and ")} in ${network}</li>`)}</ul>
    ${host.state === "alive" && ["running", "unhealthy"].includes(container.status) ? terminalButton(page, host.name, container.name, ` && docker exec -it ${quoted} sh`) : nothing}`];
}

function save(page, packets) {
  const bytes = [page.about.pcapng, ...packets.map((packet) => packet.value.block)].map((text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0)));
  download("shoal.pcapng", bytes);
}

function ofNetwork(page, network) {
  const { journal, span, moment } = page, isIts = (packet) => packet.value.network === network.name;
  const saved = journal.between("packet", span[0] - 1e-6, span[1]).filter((packet) => isIts(packet) && packet.value.block);
  const leftOut = journal.between("left_out", ...span).reduce((sum, entry) => sum + entry.value, 0);
  const last = journal.between("packet", -Infinity, moment).filter(isIts).slice(-LINES).reverse();
  return [`Network ${network.name}`, html`<p>${[driverOf(network), network.subnet, network.vni && `VNI ${network.vni}`].filter(Boolean).join(", ")}</p>
    ${page.about.run ? nothing : command(page, page.shoal(`capture all --network '${network.name.replaceAll("'", "'\\''")}' -w all.pcapng`))}
    <p class="controls" ?hidden=${page.about.is_lab}><button @click=${() => page.change({ span: [moment, span[1] > moment ? span[1] : Infinity] })}>Span from here</button>
      <button @click=${() => page.change({ span: [span[0] < moment ? span[0] : -Infinity, moment] })}>Span to here</button>
      <button ?disabled=${!span.some(Number.isFinite)} @click=${() => page.change({ span: [-Infinity, Infinity] })}>Clear the span</button>
      <button ?disabled=${!saved.length} @click=${() => save(page, saved)}>Save as pcapng</button>
      ${counted(saved.length, "packet")}${leftOut ? `; at least ${leftOut} more were too many to keep` : ""}</p>
    ${page.about.run && page.about.run.result.world !== "simulated" ? html`<p>Packets on the fast path, to which no fault applies, are not shown.</p>` : nothing}
    <ul aria-label="The last packets" @focusin=${() => (page.mode = "paused")}>${last.map((packet) => html`<li><button class="row" @click=${() => page.showPacket(packet)}>
      <span class="name">${packet.value.lost && "✕ "}${packet.value.text}</span></button></li>`)}</ul>`];
}

function ofPacket(page, { at, value }) {
  const part = (title, lines) => (lines.length ? html`<h3>${title}</h3><ol>${lines.map((line) => html`<li><code>${line}</code></li>`)}</ol>` : nothing);
  return [`Packet at ${page.clock(at)}`, html`${value.lost ? html`<p class="bad">✕ ${WORDS[value.lost]}: ${page.about.meanings[value.lost]}</p>` : nothing}
    ${part("Outer headers", value.outer)} ${part("Inner headers", value.inner)} ${part("Its path", value.walk)}
    <button @click=${() => page.select({ network: value.network })}>Back to ${value.network}</button>`];
}

function help(page, isEmpty) {
  return ["What you can do", html`<ul class="help">
    ${page.canAct && isEmpty ? html`<li>No container runs yet. Select a host, press Terminal, and type ${command(page, "docker run -d nginx")}</li>` : nothing}
    ${page.canAct ? html`<li>Drag from one host to another, to cut, delay or lose their packets.</li><li>Select a host to freeze or kill it, or for a terminal.</li>` : nothing}
    <li>Select a network to watch, and then a connection to follow it step by step.</li>
    <li>Choose a link, a published port or a pair of services under Plots, to see what a fault costs.</li>
    <li>Drag the timeline back to see how it was.</li>
    <li>Keys: Tab and Enter work everywhere. <kbd>←</kbd> <kbd>→</kbd> move between hosts. <kbd>p</kbd> plays or pauses,
      <kbd>,</kbd> <kbd>.</kbd> go from event to event, <kbd>Esc</kbd> returns to the drawing.</li></ul>`];
}

export function details(page, { hosts, networks }) {
  const wanted = page.selection, host = hosts.find((candidate) => candidate.name === wanted.host);
  const container = host?.containers.find((candidate) => candidate.name === wanted.container), network = networks.find((candidate) => candidate.name === wanted.network);
  const [title, content] =
    wanted.packet ? ofPacket(page, wanted.packet)
    : network ? ofNetwork(page, network)
    : container ? ofContainer(page, host, container)
    : wanted.container || wanted.network ? [wanted.container ?? wanted.network, html`<p>It does not exist at this moment.</p>`]
    : host ? ofHost(page, host, hosts)
    : help(page, hosts.every((candidate) => !candidate.containers.length));
  return html`<section class="box details" aria-label="Details"><h2 id="details" tabindex="-1">${title}</h2>${content}</section>`;
}

export function lists(page, { hosts, faults, drops, change, topology }) {
  const list = ([title, items]) => html`<h2>${title}</h2><ul aria-label=${title}>${byName(items, (item) => html`<li>${item.content}</li>`)}</ul>`;
  const numbered = (contents) => contents.map((content, name) => ({ name, content }));
  const spans = faults.length ? page.journal.spans("fault") : [];
  const began = (parts) => page.clock(Math.min(...spans.filter((span) => parts.includes(span.value)).map((span) => span.from)));
  const fault = ([id, parts]) =>
    ({ name: id, content: html`${faultText(parts, topology)}. It began at ${began(parts)}, and ends in ${Math.max(0, Math.ceil(parts[0].ends - page.moment))} s. ${action(page, "Heal", `chaos heal ${id}`)}` });
  const away = hosts.filter((host) => ["dead", "frozen"].includes(host.state)).map((host) => `${host.name} is ${host.state}.`);
  const drop = (loss) => html`${counted(loss.count, "packet")} on ${loss.node}: <b title=${loss.reason}>${WORDS[loss.reason]}</b>, ${page.about.meanings[loss.reason]}`;
  const line = ({ at, text }) => html`<span class="soft">${page.clock(at)}</span> ${withoutIds(text).replace(HOST_LIST, (names) => (topology ? withSiteNames(topology, names.split(",")).join(",") : names))}`;
  const event = (one) => (one.parts.length > 1 ? html`<details><summary>${line(one)}</summary>${one.parts.map((part) => html`<div>${line(part)}</div>`)}</details>` : line(one));
  const all = [
    ["Faults", [...numbered(change ? [...away, change] : away), ...[...groupedBy(faults, (part) => part.id)].map(fault)]],
    [`Lost in the last ${LOST_S} s`, numbered(drops.slice(0, LINES).map(drop))],
    ["Events", numbered(lastEvents(eventsOf(page.journal).filter(({ at }) => at <= page.moment)).map(event))],
  ];
  if (!all.some(([, items]) => items.length)) return nothing;
  return html`<section class="box" aria-label="Faults, drops and events">${all.map((one) => (one[1].length ? list(one) : nothing))}</section>`;
}
