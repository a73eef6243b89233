// Draws the swarm: a column for each host, and below them a lane for each network. Also its table view.
import { html, nothing } from "./vendor/lit-html.js";
import { callGraph } from "./graph.js";
import { linkViews, siteHeads } from "./links.js";
import { byName, table } from "./parts.js";
import { WORDS, counted, figure, groupedBy, isBetween, isSelective, listed, withoutIds } from "./swarm.js";
import { STATES, addressesIn, faultsOf, kindOf, problemOf, stateOf, swarmTables, tasksOf, troubleOf } from "./swarm_text.js";

const CARDS_MAX = 12; // beyond this, hosts are narrow strips that only show container counts
const BESIDE_MAX = 5; // with more columns than this, the drawing takes the page's whole width
const ROWS_MAX = 8; // a host with more containers gets several columns, while there is room

function shapeOf({ status, service, is_simulated: isSimulated }) {
  return status !== "running" ? "✕" : service ? (isSimulated ? "◇" : "◆") : isSimulated ? "○" : "●";
}

/** Returns how many lines the containers of a host need. A second address takes most of another line. */
export function rowsOf(host) {
  return sum(host.containers.map((container) => (Object.keys(container.addresses6 ?? {}).length ? 1.7 : 1)));
}

/** Returns the number of columns for each host. `rows` has the lines that each needs, by name. */
function columnsOf(hosts, rows) {
  for (let most = ROWS_MAX; ; most += 1) {
    const columns = hosts.map((host) => Math.ceil((rows.get(host.name) || 1) / most));
    if (sum(columns) <= Math.max(CARDS_MAX - 2, hosts.length)) return columns;
  }
}

function sum(numbers) {
  return numbers.reduce((a, b) => a + b, 0);
}

export function isWide(page, { hosts, links }) {
  return Boolean(page.selection.connection) || links.length > 0 || (hosts.length <= CARDS_MAX && sum(columnsOf(hosts, page.rows)) > BESIDE_MAX);
}

export function containerRow(page, host, container) {
  const name = container.service ? withoutIds(container.name) : container.name;
  const passed = page.selection.connection?.value.steps.find((step) => step.node === host.name && step.sandbox === container.name);
  const network = Object.hasOwn(container.addresses, passed?.network) ? passed.network : Object.keys(container.addresses).at(-1);
  const [beside, below] = container.status === "running" ? addressesIn(container, network) : [container.status];
  const faults = faultsOf({ faults: container.faults.filter(isSelective) }), isHere = page.step?.node === host.name && page.step.sandbox === container.name;
  return html`<li><button class="row ${faults && "affected"} ${isHere ? "here" : ""}" title=${faults || kindOf(container)} @click=${() => page.select({ host: host.name, container: container.name })}>
    <span role="img" aria-label=${kindOf(container)}>${shapeOf(container)}</span> <span class="name">${name.split(/(?=[._])/).map((part) => html`${part}<wbr>`)}</span>${faults ? html` <b role="img" aria-label="fault: ${faults}">⚠</b>` : nothing} <span class="soft both">${beside}${below ? html`<br>${below}` : nothing}</span></button></li>`;
}

function card(page, host, isSmall, columns) {
  const isChosen = [page.selection.host, page.selection.peer, page.step?.node].includes(host.name);
  const move = ({ key, target }) => {
    const own = target.closest(".host");
    ({ ArrowLeft: own.previousElementSibling, ArrowRight: own.nextElementSibling })[key]?.querySelector(".head")?.focus();
  };
  const brief = { ...host, faults: host.faults.map(() => ({ text: counted(host.faults.length, "fault") })) };
  const problem = problemOf(brief, (names) => (names.length > 1 ? counted(names.length, "host") : names[0])); // more names do not fit
  const state = isSmall && stateOf(host) === STATES.alive ? (problem || host.containers.some(faultsOf) ? "⚠" : "✓") : stateOf(host);
  return html`<div class="host ${host.state} ${host.isCutOff ? "cut" : ""} ${problem && "has-problem"} ${isChosen ? "chosen" : ""}" data-host=${host.name} role="group" aria-label=${host.name}>
    <button class="head" @click=${() => page.select({ host: host.name })} @keydown=${move}><b>${host.name}</b> <span class="state">${state}</span></button>
    ${isSmall
      ? html`<p role="img" aria-label=${counted(host.containers.length, "container")}>${[...groupedBy(host.containers, shapeOf)].map(([shape, all]) => shape + all.length).join(" ")}</p>`
      : html`<p class="soft">${host.role} <span class="address">${host.address}</span></p>
          <ul style="--columns: ${columns}">${byName(host.containers, (container) => containerRow(page, host, container))}</ul>
          <p class="problem" title=${problemOf(host)}>${problem}</p>`}
  </div>`;
}

/** Returns the [symbol, label] shown where a host's column crosses a network's lane. */
function markOf(network, host) {
  if (host.state !== "alive") return STATES[host.state].split(" ");
  if (network.cutAt.has(host.name) && !network.shownByGap.has(host.name)) return ["✂", network.cutAt.get(host.name)];
  return network.impairedAt.has(host.name) ? ["⚠", "fault"] : [];
}

function lane(page, network, hosts, isSmall) {
  const thickness = 4 + Math.min(14, 4 * Math.log10(1 + network.rate));
  const cell = (host, column) => {
    if (!network.spansHosts && !Object.hasOwn(host.networks, network.name) && !network.passedAt?.has(host.name)) return html`<div class="cell none"></div>`;
    const count = host.containers.filter((container) => Object.hasOwn(container.addresses, network.name)).length, isLan = network.name === "lan";
    const [sign, word] = markOf(network, host), isAlone = host.state !== "alive" || word === "cut";
    const isBroken = (side) => (network.spansHosts && side > 0 && side < hosts.length ? !network.carries[side] : isAlone);
    const text = isSmall ? sign : sign ? `${sign} ${word}` : network.passedAt ? "" : isLan ? "eth0" : count ? `${count} joined` : "";
    return html`<div class="cell ${count || isLan || network.passedAt?.has(host.name) ? "joined" : ""} ${isBroken(column) ? "broken-left" : ""} ${isBroken(column + 1) ? "broken-right" : ""}">
      <span class=${sign ? "bad" : "soft"}>${text}</span></div>`;
  };
  return html`<div class="lane color-${Math.max(0, page.lanes.indexOf(network.name)) % 6} ${network.spansHosts ? "" : "local"} ${network.passedAt ? "passed" : ""}" data-network=${network.name} style="--thickness: ${thickness}px">
    <button class="label" aria-pressed=${page.watched === network.name} @click=${() => page.watch(network.name)}>
      <span class="title"><b class="name">${network.name}</b>${network.is_encrypted ? html` <span class="good">encrypted</span>` : nothing}</span>
      <span class="soft">${network.rate ? `${figure(network.rate)} packets/s` : network.driver}</span></button>
    ${hosts.map(cell)}</div>`;
}

/** Returns the networks to draw. For a connection these are the ones that it passes, also Docker's hidden ones. */
function lanesOf(page, networks) {
  const { connection } = page.selection;
  if (!connection) return page.lanes.flatMap((name) => networks.filter((network) => network.name === name));
  return [...groupedBy(connection.value.steps, (step) => step.network)].map(([name, steps]) => {
    const hidden = { name, driver: "", rate: 0, cutAt: new Map(), impairedAt: new Set(), carries: networks[0].carries, spansHosts: steps.some((step) => !step.sandbox) };
    return { ...(networks.find((network) => network.name === name) ?? hidden), passedAt: new Set(steps.map((step) => step.node)) };
  });
}

export function drawing(page, swarm) {
  const { hosts, networks, services, drops } = swarm;
  const isSmall = hosts.length > CARDS_MAX, columns = isSmall ? hosts.map(() => 1) : columnsOf(hosts, page.rows);
  const rows = isSmall ? 0 : Math.max(0, ...hosts.map((host, n) => Math.ceil(page.rows.get(host.name) / columns[n])));
  const border = (host, n) => (n && host.side !== hosts[n - 1].side ? html`<hr aria-label="Partition" style="--at: ${sum(columns.slice(0, n)) / sum(columns)}">` : nothing);
  const dropping = hosts.map((host) => host.name).filter((name) => drops.some((drop) => drop.node === name && drop.reason === drops[0].reason));
  return html`<section class="drawing" aria-label="The swarm">
    <div class="scrolls"><div class="board ${isSmall ? "small" : ""} ${page.about.is_lab ? "lab" : ""}" style="--hosts: ${sum(columns)}; --widths: ${columns.map((count) => `minmax(0, ${count}fr)`).join(" ")}; --rows: ${rows}">
      ${siteHeads(swarm, columns, isSmall)}<div class="hosts"><p class="legend soft">${page.about.is_lab ? "▪ message" : "● container\n◆ task\n○ ◇ emulated\n✕ does not run\n⚠ has a fault\n▪ packet"}</p>${byName(hosts, (host, n) => card(page, host, isSmall, columns[n]))}</div>
      ${byName(lanesOf(page, networks), (network) => lane(page, network, hosts, isSmall))}
      ${hosts.map(border)}<canvas aria-hidden="true"></canvas>
    </div></div>
    ${drops.length && !page.step ? html`<p class="bad">◯ Drops on ${listed(dropping)}: ${WORDS[drops[0].reason]}</p>` : nothing}
    ${services.length && !page.step ? html`<p>Services: ${services.map((service) => html`<span class="chip">◆ ${service.name} ${[tasksOf(service), troubleOf(service)].filter(Boolean).join(", ")}</span> `)}</p>` : nothing}
    ${linkViews(page, swarm)}
  </section>`;
}

/** Renders who calls whom, as far as watched packets have shown it. */
export function calls(page, swarm) {
  const containers = new Map(swarm.hosts.flatMap((host) => host.containers.map((container) => [container.name, container])));
  const seen = swarm.calls.filter((call) => containers.has(call.caller));
  if (!seen.length) return nothing;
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
  return html`<section class="box" aria-label="Who calls whom"><h2>Who calls whom</h2>
    ${callGraph([...names.values()].map(node), [...groupedBy(seen, (call) => withoutIds(`${call.caller} ${call.callee}`)).values()].map(link))}
    <p class="soft">Only the TCP connections in the recorded packets, up to this moment.</p></section>`;
}

export function asTable(page, swarm) {
  const tables = () => swarmTables(swarm, page.moment, page.about.run?.faults).map(([heads, rows]) => table(heads, rows));
  return html`<details class="box" @toggle=${(event) => page.change({ hasTable: event.target.open })}>
    <summary>The swarm as a table</summary>${page.hasTable ? tables() : nothing}</details>`;
}
