// Puts hosts, containers and networks into words, and the whole swarm into tables. It uses no browser APIs.
import { counted, faultText, groupedBy, listed } from "./swarm.js";

export const STATES = { alive: "✓ alive", silent: "? silent", frozen: "❄ frozen", dead: "✕ dead" };

export function stateOf(host) {
  return host.state === "alive" && host.isCutOff ? "✂ cut off" : STATES[host.state];
}

export function kindOf(container) {
  return `${container.is_simulated ? "emulated" : "real"} ${container.service ? `task of ${container.service}` : "container"}`;
}

/** Returns the problems of a host, the worst first. */
function problemsOf(host, named) {
  if (host.state !== "alive") return ["as last seen"];
  return [
    host.unreached.length && `✂ no path to ${named(host.unreached)}`,
    !host.has_store && "✂ no path to the store",
    ...host.faults.map((fault) => `⚠ ${fault.text}`),
    host.silent_peers.length && `? no answer from ${named(host.silent_peers)}`,
    host.is_behind && "⚠ its view is behind",
  ].filter(Boolean);
}

export function problemOf(host, named = listed) {
  return problemsOf(host, named)[0] ?? "";
}

export function driverOf(network) {
  return network.is_encrypted ? `encrypted ${network.driver}` : network.driver;
}

/** Returns a container's addresses in a network: one, or one of each family. */
export function addressesIn(container, network) {
  return [...new Set([container.addresses[network], container.addresses6?.[network]])].filter(Boolean);
}

export function faultsOf(container) {
  return [...new Set(container.faults.map((fault) => fault.text))].join("; ");
}

export function tasksOf({ running, wanted }) {
  return wanted === null ? String(running) : `${running} of ${wanted}`;
}

/** Returns what faults do to the tasks of a service, or "". */
export function troubleOf({ cutOff, impaired }) {
  return [cutOff && `✂ ${cutOff} cut off`, impaired && `⚠ ${impaired} under a fault`].filter(Boolean).join(", ");
}

function linkState({ there, back, isHit }) {
  if (there.isCut && back.isCut) return "✂ cut";
  const cut = [there, back].find((way) => way.isCut);
  return cut ? `✂ cut from ${cut.source} to ${cut.destination}` : isHit ? "⚠ has a fault" : "✓ works";
}

/** Returns the swarm as tables, [heads, rows]. Unlike the drawing, they show a cut link at each host and network too. */
export function swarmTables({ unblamed: { hosts, networks }, faults, links, services, topology }, moment, ofRun = []) {
  const siteOf = (host) => (topology ? [host.site] : []), all = (names) => names.join(", ");
  const left = (ends) => counted(Math.max(0, Math.ceil(ends - moment)), "second"), byId = groupedBy(faults, (part) => part.id);
  const fault = ([id, parts]) => [id, faultText(parts, topology), left(parts[0].ends)];
  // Hosts do not know the faults of a run's disks, containers and store members.
  const others = ofRun.filter((one) => one.from <= moment && moment < one.until && !byId.has(one.id)).map((one) => [one.id, one.what, left(one.until)]);
  const network = (one) => [one.name, driverOf(one), one.rate, all([...one.cutAt].map(([host, how]) => (how === "cut" ? host : `${host} (partly)`))), all([...one.impairedAt])];
  const container = (host) => (one) => [one.name, host.name, kindOf(one), [one.status, one.faults.length && `⚠ ${faultsOf(one)}`].filter(Boolean).join("; "),
    all(Object.keys(one.addresses).map((name) => `${name} ${addressesIn(one, name).join(" and ")}`))];
  return [
    [["Fault", "What it does", "Ends in"], [...[...byId].map(fault), ...others]],
    [["Host", ...(topology ? ["Site"] : []), "State", "Problems"], hosts.map((host) => [host.name, ...siteOf(host), stateOf(host), problemsOf(host, all).join("; ")])],
    [["Link", "State"], links.map((link) => [`${link.one} ↔ ${link.other}`, linkState(link)])],
    [["Network", "Driver", "Packets a second", "Cut at", "Other faults at"], networks.map(network)],
    [["Service", "Tasks", "Problems"], services.map((service) => [service.name, tasksOf(service), troubleOf(service)])],
    [["Container", "Host", "Kind", "Status", "Addresses"], hosts.flatMap((host) => host.containers.map(container(host)))],
  ].filter(([, rows]) => rows.length);
}
