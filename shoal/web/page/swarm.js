// Derives reachability and the worst problem of the swarm from the journal. It uses no browser APIs.
import { blameLinks, linksOf, siteOf, sitesOf, withSiteNames } from "./sites.js";

export const LOST_S = 10; // the time window in which drops are counted
// Drop reasons that a healthy swarm also has: an unneeded announcement, a closed port, a late response, the toll of a link.
const ROUTINE = new Set(["no_such_neighbor", "no_listener", "no_connection", "not_for_me", "unknown_protocol", "link_local", "link_loss", "link_queue_full", "link_mtu"]);
export const WORDS = {}; // for the name of each drop reason; the server sends them
const ABSENT = { dead: "dead", frozen: "frozen", silent: "not answering" };
const PLANES = { overlay: "data", macvlan: "cable", ipvlan: "cable" }; // the one that carries a driver's packets between hosts
const inOrder = new Intl.Collator("en", { numeric: true }).compare;
export const figure = new Intl.NumberFormat("en").format;

export function listed(names) {
  if (names.length > 4) return `${names.slice(0, 3).join(", ")} and ${names.length - 3} more`;
  return names.length > 1 ? `${names.slice(0, -1).join(", ")} and ${names.at(-1)}` : names.join("");
}

export function counted(count, noun) {
  return `${figure(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** Strips the long ids from task names. */
export function withoutIds(text) {
  return text.replace(/(\.\w+)\.[a-z0-9]{25}\b/g, "$1");
}

export function isLoss(drop) {
  return !ROUTINE.has(drop.reason);
}

/** Returns the sites and links of the cluster, which never change; undefined if it has none. */
export function topologyOf(journal) {
  return journal.at("sites", Infinity).get("all");
}

/** Returns the state of the whole swarm at a given time. */
export function swarmAt(journal, moment) {
  const faults = [...journal.at("fault", moment).values()];
  const topology = topologyOf(journal), siteNames = Object.keys(topology?.sites ?? {});
  const byNumber = [...journal.at("host", moment)].map(([name, host]) => ({ ...host, name, site: topology ? siteOf(topology, name) : "" }))
    .sort((a, b) => siteNames.indexOf(a.site) - siteNames.indexOf(b.site) || inOrder(a.name, b.name));
  const bySide = groupedBySide(byNumber, cutsOf(byNumber, faults.filter((fault) => !namesContainers(fault))));
  const hosts = [...groupedBy(bySide, (host) => host.site).values()].flat();
  const cuts = cutsOf(hosts, faults.filter((fault) => !fault.networks.length && fault.planes.includes("data")));
  for (const host of hosts) {
    const own = faults.filter((fault) => fault.node === host.name);
    host.faults = own.filter((fault) => !namesContainers(fault));
    host.containers = host.containers.map((container) => ({ ...container, faults: own.filter((fault) => affects(fault, host, container)) }));
    host.unreached = [...cuts.get(host.name)].sort(inOrder);
    const others = hosts.filter((other) => other !== host);
    host.isCutOff = others.length > 1 && others.every((other) => cuts.get(host.name).has(other.name) && cuts.get(other.name).has(host.name));
  }
  const drops = new Map();
  for (const { value } of journal.between("drops", moment - LOST_S, moment).filter((drop) => isLoss(drop.value))) {
    const key = `${value.node} ${value.reason} ${value.network}`;
    drops.set(key, { ...value, count: value.count + (drops.get(key)?.count ?? 0) });
  }
  const networks = networksOf(hosts, faults, journal.at("traffic", moment));
  const links = topology ? linksOf(topology, hosts, cuts, faults.filter((fault) => !namesContainers(fault))) : [], sites = topology ? sitesOf(topology, links, hosts) : [];
  const services = servicesOf(hosts.filter((host) => host.state === "alive"));
  const unblamed = {
    hosts: hosts.map((host) => ({ ...host, containers: host.containers.map((container) => ({ ...container })) })),
    networks: networks.map((network) => ({ ...network, cutAt: new Map(network.cutAt) })),
  };
  blameLinks(topology, sites, hosts, networks);
  return {
    hosts,
    unblamed,
    faults,
    topology,
    sites,
    links,
    late: journal.at("late", moment).get("all"),
    drops: [...drops.values()].sort((a, b) => b.count - a.count),
    networks,
    services,
    calls: [...journal.at("call", moment).values()],
    change: journal.at("change", moment).get("network"),
    isUnseen: journal.at("unseen", moment).size > 0,
  };
}

/** Returns the hosts with each side of a partition together. `side` is the same for hosts that a chain of uncut pairs joins. */
function groupedBySide(hosts, cuts) {
  const talks = (a, b) => !cuts.get(a.name).has(b.name) && !cuts.get(b.name).has(a.name);
  const living = hosts.filter((host) => host.state !== "dead"); // a dead host has lost its faults, and would join the sides
  for (const first of living) {
    const side = first.side ? [] : [Object.assign(first, { side: first.name })];
    for (const member of side) side.push(...living.filter((other) => !other.side && talks(member, other)).map((other) => Object.assign(other, { side: first.name })));
  }
  for (const host of hosts) host.side ??= (living.find((other) => talks(host, other)) ?? (living.length ? host : { side: "none" })).side ?? host.name;
  // A host that reaches both sides makes them one. Those that have lost the same peers still stand together.
  const lostBy = (host) => hosts.filter((other) => !talks(host, other)).map((other) => other.name).join() || host;
  return [...groupedBy(hosts, (host) => host.side).values()].flatMap((side) => [...groupedBy(side, lostBy).values()].flat());
}

/** Returns whether a fault picks containers or networks. Any other is shown once, on its host. */
export function isSelective(fault) {
  return namesContainers(fault) || fault.networks.length > 0;
}

function namesContainers(fault) {
  return Boolean(fault.containers?.length || fault.to?.length);
}

/** Returns whether a container is among some names. A task is also named by its slot and its service. */
function isNamed({ name, service }, names) {
  return names.includes(name) || Boolean(service && (names.includes(service) || names.includes(withoutIds(name))));
}

/** Returns whether a fault on a host applies to one of its containers: by name, or through a network. */
function affects(fault, host, container) {
  const isOnHost = !fault.hosts?.length || fault.hosts.includes(host.name);
  if (namesContainers(fault)) return isNamed(container, fault.to) || (isOnHost && isNamed(container, fault.containers));
  return isOnHost && Object.keys(container.addresses).some((name) => {
    const { driver, vni } = host.networks[name] ?? {}, planes = ["containers", "names", PLANES[driver]];
    return fault.planes.some((plane) => planes.includes(plane)) && (!fault.networks.length || fault.networks.includes(name) || fault.networks.includes(String(vni)));
  });
}

/** Returns whether a fault that names containers applies to the packets between two of them. */
export function isBetween(fault, first, second) {
  const isEnd = (container, names) => !names.length || isNamed(container, names);
  const joins = (near, far) => isEnd(near, fault.containers) && isEnd(far, fault.to);
  return namesContainers(fault) && fault.planes.includes("containers") && (joins(first, second) || joins(second, first));
}

/** Returns a Map from each host to the set of hosts that its packets cannot reach. */
function cutsOf(hosts, faults) {
  const cuts = new Map(hosts.map((host) => [host.name, new Set()]));
  for (const fault of faults.filter((candidate) => candidate.cuts)) {
    for (const peer of fault.peers.length ? fault.peers : cuts.keys()) {
      if (peer === fault.node || !cuts.has(peer)) continue;
      if (fault.direction !== "incoming") cuts.get(fault.node).add(peer);
      if (fault.direction !== "outgoing") cuts.get(peer).add(fault.node);
    }
  }
  return cuts;
}

function networksOf(hosts, faults, traffic) {
  const known = new Map([["lan", { driver: "joins the hosts" }], ...hosts.flatMap((host) => Object.entries(host.networks))]);
  return [...known].map(([name, network]) => {
    const plane = name === "lan" ? "cable" : PLANES[network.driver] ?? "";
    const names = plane === "cable" ? ["lan"] : [name, String(network.vni)];
    const its = faults.filter((fault) => fault.planes.includes(plane) && (!fault.networks.length || fault.networks.some((n) => names.includes(n))));
    return {
      ...network,
      ...waysOf(hosts, cutsOf(hosts, its)),
      name,
      spansHosts: plane !== "",
      rate: traffic.get(name) ?? 0,
      impairedAt: new Set(its.filter((fault) => !fault.cuts).map((fault) => fault.node)),
    };
  });
}

/** Returns where a lane is cut. `carries[n]` is whether packets pass on the left of host n. */
function waysOf(hosts, cuts) {
  const carries = new Array(hosts.length + 1).fill(false), cutAt = new Map();
  const living = hosts.filter((host) => host.state === "alive");
  for (const host of living) {
    const lost = cuts.get(host.name), column = hosts.indexOf(host);
    const talks = (peer) => peer !== host && !(lost.has(peer.name) && cuts.get(peer.name).has(host.name));
    const furthest = living.findLast(talks);
    if (furthest) carries.fill(true, column + 1, hosts.indexOf(furthest) + 1);
    // Mark the smaller side of a partition, whose hosts have lost the most peers.
    if ([...lost].some((peer) => cuts.get(peer).size <= lost.size)) cutAt.set(host.name, furthest ? "partly" : "cut");
  }
  // Where the gaps of the lane show all that a host has lost, a mark would only repeat it.
  const columns = new Map(hosts.map((host, column) => [host.name, column]));
  const hasGap = (...ends) => carries.slice(Math.min(...ends) + 1, Math.max(...ends) + 1).includes(false);
  const isShown = (name) => cutAt.get(name) === "partly" && [...cuts.get(name)].every((peer) => hasGap(columns.get(name), columns.get(peer)));
  return { carries, cutAt, shownByGap: new Set([...cutAt.keys()].filter(isShown)) };
}

/** Returns the services. A task is cut off if its host and the host that reaches most others are cut apart. */
function servicesOf(living) {
  const best = living.find((host) => host.role && host.has_store && !host.is_behind) ?? living[0];
  const middle = living.reduce((most, host) => (host.unreached.length < most.unreached.length ? host : most), best);
  const isApart = (host) => host.isCutOff || host.unreached.includes(middle.name) || middle.unreached.includes(host.name);
  const tasks = (hosts, name) => hosts.flatMap((host) => host.containers).filter((container) => container.service === name && container.status === "running");
  return Object.entries(best?.services ?? {}).map(([name, wanted]) => ({
    name,
    wanted,
    running: tasks(living, name).length,
    cutOff: tasks(living.filter(isApart), name).length,
    impaired: tasks(living.filter((host) => !isApart(host)), name).filter((task) => task.faults.some((fault) => !fault.cuts || isSelective(fault))).length,
  }));
}

/** Returns a short description of one fault, given its per-host parts. It names whole sites as such. */
export function faultText(parts, topology) {
  const first = parts.reduce((a, b) => (b.peers.length > a.peers.length || (b.planes.length && !a.planes.length) ? b : a));
  if (namesContainers(first)) return first.text; // every host has such a fault
  const nodes = parts.filter((part) => part.text === first.text).map((part) => part.node).sort(inOrder);
  if (!topology || !first.peers.length) return `${listed(withSiteNames(topology, nodes))}: ${first.text}`;
  const near = withSiteNames(topology, nodes), far = withSiteNames(topology, first.peers);
  const isAll = far.length > 2 && Object.keys(topology.sites).every((site) => near.includes(site) || far.includes(site));
  const text = first.text.replace(first.peers.join(","), () => (isAll ? "all other sites" : listed(far)));
  const isWhole = first.cuts && ["data", "cable", "control"].every((plane) => first.planes.includes(plane)); // then the list of its planes says nothing
  return `${listed(near)}: ${isWhole ? text.replace(/ \(overlay networks[^)]*\)/, "") : text}`;
}

export function groupedBy(items, keyOf) {
  const groups = new Map();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(item);
  }
  return groups;
}

function cutLinksText(sites, links) {
  const cutOff = sites.filter((site) => site.isCutOff).map((site) => site.name);
  const [first, ...more] = links.filter((link) => link.isCut && !cutOff.includes(link.one) && !cutOff.includes(link.other));
  const alone = cutOff.length ? `${cutOff.length > 1 ? `The sites ${listed(cutOff)} are` : `The site ${cutOff[0]} is`} cut off from all other sites.` : "";
  if (!first) return alone;
  const way = first.there.isCut ? first.there : first.back, ends = first.there.isCut && first.back.isCut ? `between ${first.one} and ${first.other}` : `from ${way.source} to ${way.destination}`;
  return `${alone} ${more.length ? `The links ${listed([first, ...more].map((link) => `${link.one} ↔ ${link.other}`))} are` : `The link ${ends} is`} cut.`.trim();
}

/** Returns [level, message] for the most severe problem. The level is "bad", "warning" or "good". */
export function headline({ hosts, faults, drops, services, change, isUnseen, topology, sites, links }) {
  const are = (some, what) => `${listed(some.map((member) => member.name))} ${some.length > 1 ? "are" : "is"} ${what}.`;
  let found;
  if (isUnseen) return ["warning", "Nothing was recorded at this time, because no page was looked at."];
  if (!hosts.length) return ["warning", "No host has answered yet."];
  for (const [state, words] of Object.entries(ABSENT)) {
    if ((found = hosts.filter((host) => host.state === state)).length) return ["bad", are(found, words)];
  }
  if ((found = cutLinksText(sites, links))) return ["bad", found];
  if ((found = hosts.filter((host) => host.isCutOff)).length) return ["bad", are(found, "cut off from all other hosts")];
  if ((found = hosts.find((host) => host.unreached.length))) {
    const side = hosts.filter((host) => host.unreached.join() === found.unreached.join()).map((host) => host.name);
    const isMutual = hosts.every((host) => !found.unreached.includes(host.name) || side.every((name) => host.unreached.includes(name)));
    const onLan = cutsOf(hosts, faults.filter((fault) => !fault.networks.length && fault.planes.includes("cable")));
    const what = found.unreached.every((name) => onLan.get(found.name).has(name)) ? "Nothing" : "No overlay packet";
    return ["bad", `${what} gets from ${listed(side)} to ${listed(found.unreached)}${isMutual ? ", or back" : ""}.`];
  }
  if ((found = hosts.filter((host) => !host.has_store)).length) return ["bad", are(found, "cut off from the swarm's store")];
  if ((found = hosts.flatMap((host) => host.containers).filter((container) => ["unhealthy", "restarting"].includes(container.status))).length) {
    return ["bad", are(found.filter((container) => container.status === found[0].status), found[0].status)];
  }
  if ((found = services.find((service) => service.running < service.wanted))) {
    return ["warning", `The service ${found.name} has ${found.running} of ${counted(found.wanted, "task")}.`];
  }
  if (change) return ["warning", change];
  if (faults.length) return ["warning", `Injected fault${namesContainers(faults[0]) ? ":" : " on"} ${faultText(faults.filter((fault) => fault.id === faults[0].id), topology)}.`];
  if ((found = hosts.find((host) => host.silent_peers.length))) return ["warning", `${found.name} gets no answer from ${listed(found.silent_peers)}.`];
  if ((found = hosts.filter((host) => host.is_behind)).length) return ["warning", are(found, "behind the swarm's store")];
  if (drops.length) return ["warning", `${drops[0].node} has dropped packets in the last ${LOST_S} s: ${WORDS[drops[0].reason]}.`];
  return ["good", "All is well, as far as the hosts can tell."];
}
