// Draws the swarm: a column for each host, and below them a lane for each network. Also its table view.
import { html, nothing } from "./vendor/lit-html.js";
import { callGraph } from "./graph.js";
import { byName, table } from "./parts.js";
import { counted, figure, groupedBy, isBetween, listed, withoutIds } from "./swarm.js";

const CARDS_MAX = 8; // beyond this, hosts are narrow strips that only show container counts
const STATES = { alive: "✓ alive", silent: "? silent", frozen: "❄ frozen", dead: "✕ dead" };

export function stateOf(host) {
  return host.state === "alive" && host.isCutOff ? "✂ cut off" : STATES[host.state];
}

export function kindOf(container) {
  return `${container.is_simulated ? "emulated" : "real"} ${container.service ? `task of ${container.service}` : "container"}`;
}

export function problemOf(host, named = listed) {
  if (host.state !== "alive") return "as last seen";
  if (host.unreached.length) return `✂ no path to ${named(host.unreached)}`;
  if (!host.has_store) return "✂ no path to the store";
  if (host.faults.length) return `⚠ ${host.faults[0].text}`;
  if (host.silent_peers.length) return `? no answer from ${named(host.silent_peers)}`;
  return host.is_behind ? "⚠ its view is behind" : "";
}

export function driverOf(network) {
  return network.is_encrypted ? `encrypted ${network.driver}` : network.driver;
}

/** Returns a container's addresses in a network: one, or one of each family. */
export function addressesIn(container, network) {
  return [...new Set([container.addresses[network], container.addresses6?.[network]])].filter(Boolean);
}

function shapeOf({ status, service, is_simulated: isSimulated }) {
  return status !== "running" ? "✕" : service ? (isSimulated ? "◇" : "◆") : isSimulated ? "○" : "●";
}

export function faultsOf(container) {
  return [...new Set(container.faults.map((fault) => fault.text))].join("; ");
}

/** Returns how many lines the containers of a host need. A second address takes most of another line. */
export function rowsOf(host) {
  return host.containers.reduce((sum, container) => sum + (Object.keys(container.addresses6 ?? {}).length ? 1.7 : 1), 0);
}

export function containerRow(page, host, container) {
  const name = container.service ? withoutIds(container.name) : container.name;
  const [beside, below] = container.status === "running" ? addressesIn(container, Object.keys(container.addresses).at(-1)) : [container.status];
  const faults = faultsOf(container);
  return html`<li><button class="row ${faults && "affected"}" title=${faults || kindOf(container)} @click=${() => page.select({ host: host.name, container: container.name })}>
    <span role="img" aria-label=${kindOf(container)}>${shapeOf(container)}</span> <span class="name">${name}</span>${faults ? html` <b role="img" aria-label="fault: ${faults}">⚠</b>` : nothing} <span class="soft both">${beside}${below ? html`<br>${below}` : nothing}</span></button></li>`;
}

function card(page, host, isSmall) {
  const isChosen = [page.selection.host, page.selection.peer].includes(host.name);
  const move = ({ key, target }) => {
    const own = target.closest(".host");
    ({ ArrowLeft: own.previousElementSibling, ArrowRight: own.nextElementSibling })[key]?.querySelector(".head")?.focus();
  };
  const problem = problemOf(host, (names) => (names.length > 1 ? counted(names.length, "host") : names[0])); // more names do not fit
  const state = isSmall && stateOf(host) === STATES.alive ? (problem || host.containers.some(faultsOf) ? "⚠" : "✓") : stateOf(host);
  return html`<div class="host ${host.state} ${host.isCutOff ? "cut" : ""} ${problem && "has-problem"} ${isChosen ? "chosen" : ""}" data-host=${host.name} role="group" aria-label=${host.name}>
    <button class="head" @click=${() => page.select({ host: host.name })} @keydown=${move}><b>${host.name}</b> <span class="state">${state}</span></button>
    ${isSmall
      ? html`<p role="img" aria-label=${counted(host.containers.length, "container")}>${[...groupedBy(host.containers, shapeOf)].map(([shape, all]) => shape + all.length).join(" ")}</p>`
      : html`<p class="soft">${host.role} <span class="address">${host.address}</span></p>
          <ul>${byName(host.containers, (container) => containerRow(page, host, container))}</ul>
          <p class="problem" title=${problemOf(host)}>${problem}</p>`}
  </div>`;
}

/** Returns the [symbol, label] shown where a host's column crosses a network's lane. */
function markOf(network, host) {
  if (host.state !== "alive") return STATES[host.state].split(" ");
  if (network.cutAt.has(host.name)) return ["✂", network.cutAt.get(host.name)];
  return network.impairedAt.has(host.name) ? ["⚠", "fault"] : [];
}

function lane(page, network, hosts, isSmall) {
  const thickness = 4 + Math.min(14, 4 * Math.log10(1 + network.rate));
  const cell = (host, column) => {
    if (!network.spansHosts && !Object.hasOwn(host.networks, network.name)) return html`<div class="cell none"></div>`;
    const count = host.containers.filter((container) => Object.hasOwn(container.addresses, network.name)).length, isLan = network.name === "lan";
    const [sign, word] = markOf(network, host), isAlone = host.state !== "alive" || word === "cut";
    const isBroken = (side) => (network.spansHosts && side > 0 && side < hosts.length ? !network.carries[side] : isAlone);
    const text = isSmall ? sign : sign ? `${sign} ${word}` : isLan ? "eth0" : count ? `${count} joined` : "";
    return html`<div class="cell ${count || isLan ? "joined" : ""} ${isBroken(column) ? "broken-left" : ""} ${isBroken(column + 1) ? "broken-right" : ""}">
      <span class=${sign ? "bad" : "soft"}>${text}</span></div>`;
  };
  return html`<div class="lane color-${page.lanes.indexOf(network.name) % 6} ${network.spansHosts ? "" : "local"}" data-network=${network.name} style="--thickness: ${thickness}px">
    <button class="label" aria-pressed=${page.watched === network.name} @click=${() => page.watch(network.name)}>
      <span class="title"><b class="name">${network.name}</b>${network.is_encrypted ? html` <span class="good">encrypted</span>` : nothing}</span>
      <span class="soft">${network.rate ? `${figure(network.rate)} packets/s` : network.driver}</span></button>
    ${hosts.map(cell)}</div>`;
}

export function drawing(page, { hosts, networks, services }) {
  const isSmall = hosts.length > CARDS_MAX;
  return html`<section class="drawing" aria-label="The swarm">
    <div class="scrolls"><div class="board ${isSmall ? "small" : ""} ${page.about.is_lab ? "lab" : ""}" style="--hosts: ${hosts.length}; --rows: ${isSmall ? 0 : page.rows}">
      <div class="hosts"><p class="legend soft">${page.about.is_lab ? "▪ message" : "● container\n◆ task\n○ ◇ emulated\n✕ does not run\n⚠ has a fault\n▪ packet"}</p>${byName(hosts, (host) => card(page, host, isSmall))}</div>
      ${byName(page.lanes.flatMap((name) => networks.filter((network) => network.name === name)), (network) => lane(page, network, hosts, isSmall))}
      <canvas aria-hidden="true"></canvas>
    </div></div>
    ${services.length ? html`<p>Services: ${services.map((service) => html`<span class="chip">◆ ${service.name} ${service.running}${service.wanted === null ? "" : ` of ${service.wanted}`}${service.cutOff ? `, ✂ ${service.cutOff} cut off` : ""}</span> `)}</p>` : nothing}
  </section>`;
}

/** Renders who calls whom, as far as watched packets have shown it. */
export function calls(page, swarm) {
  const containers = new Map(swarm.hosts.flatMap((host) => host.containers.map((container) => [container.name, container])));
  const seen = swarm.calls.filter((call) => containers.has(call.caller)), { run } = page.about;
  if (!seen.length && (run || containers.size < 2)) return nothing;
  const containerOf = (name) => containers.get(name) ?? { name, faults: [], status: "running" }; // or only an address
  const node = (name) => {
    const { status, faults } = containerOf(name), [look, note] = status !== "running" ? ["bad", `✕ ${status}`] : faults.length ? ["warning", "⚠ fault"] : ["", ""];
    return { name: withoutIds(name), look, note };
  };
  const link = (same) => {
    const [{ caller, callee }] = same, ports = same.map((call) => call.port).join(", ");
    const hasFault = swarm.faults.some((fault) => isBetween(fault, containerOf(caller), containerOf(callee)));
    return { caller: withoutIds(caller), callee: withoutIds(callee), look: hasFault ? "warning" : "", note: hasFault ? `⚠ ${ports}` : ports };
  };
  const names = new Map(seen.flatMap((call) => [call.caller, call.callee]).map((name) => [withoutIds(name), name]));
  const unwatched = run ? [] : swarm.networks.filter(({ name }) => name !== page.watched && [...containers.values()].some((container) => Object.hasOwn(container.addresses, name)));
  return html`<section class="box" aria-label="Who calls whom"><h2>Who calls whom</h2>
    ${callGraph([...names.values()].map(node), [...groupedBy(seen, (call) => withoutIds(`${call.caller} ${call.callee}`)).values()].map(link))}
    <p class="controls"><span class="soft">${run ? "Only the TCP connections in the recorded packets, up to this moment." : "TCP connections appear here while you watch their network."}</span>
      ${unwatched.map(({ name }) => html`<button @click=${() => page.watch(name)}>Watch ${name}</button>`)}</p></section>`;
}

export function asTable(page, { hosts, networks }) {
  const tables = () => [
    table(["Host", "State", "Problem"], hosts.map((host) => [host.name, stateOf(host), problemOf(host)])),
    table(["Network", "Driver", "Packets a second", "Cut at"], networks.map((network) => [network.name, driverOf(network), network.rate, [...network.cutAt].map(([host, how]) => (how === "cut" ? host : `${host} (partly)`)).join(", ")])),
    hosts.some((host) => host.containers.length) ? table(["Container", "Host", "Kind", "Status", "Addresses"], hosts.flatMap((host) => host.containers.map((container) =>
      [container.name, host.name, kindOf(container), [container.status, faultsOf(container)].filter(Boolean).join("; "), Object.keys(container.addresses).map((network) => `${network} ${addressesIn(container, network).join(" and ")}`).join(", ")]))) : nothing,
  ];
  return html`<details class="box" @toggle=${(event) => page.change({ hasTable: event.target.open })}>
    <summary>The swarm as a table</summary>${page.hasTable ? tables() : nothing}</details>`;
}
