// Derives the sites and the state of their links from the topology. It uses no browser APIs.

export const MACHINE = "your machine"; // as a fault names it among its peers

/** Returns the name under which the journal has both directions of a link, a port or a pair, as ../load_samples.py does. */
export function subjectKey(kind, one, other = "") {
  return [kind, ...[one, other].sort()].join(" ");
}

export function siteOf(topology, host) {
  return host === MACHINE ? topology.machine_site : Object.keys(topology.sites).find((site) => topology.sites[site].includes(host)) ?? "";
}

/** Returns the names of hosts, with a site's name in place of all its hosts. */
export function withSiteNames(topology, names) {
  if (!topology) return names;
  const isWhole = (site) => topology.sites[site]?.every((host) => names.includes(host));
  return [...new Set(names.map((name) => (isWhole(siteOf(topology, name)) ? siteOf(topology, name) : name)))];
}

/** Returns each link once, with both directions. `cuts` has the hosts that each host's packets cannot reach. */
export function linksOf(topology, hosts, cuts, faults) {
  const names = Object.keys(topology.sites), ways = new Map(topology.links.map((way) => [`${way.source} ${way.destination}`, way]));
  const endsIn = (site) => {
    const living = hosts.filter((host) => host.site === site && host.state !== "dead").map((host) => host.name);
    return !topology.sites[site].length && site === topology.machine_site ? [MACHINE] : living;
  };
  const ends = new Map(names.map((site) => [site, endsIn(site)]));
  const cutsMachine = (host, spared) => faults.some((fault) => fault.cuts && fault.node === host && fault.peers.includes(MACHINE) && fault.direction !== spared);
  const isCut = (from, to) => (from === MACHINE ? cutsMachine(to, "outgoing") : to === MACHINE ? cutsMachine(from, "incoming") : cuts.get(from).has(to));
  const way = (source, destination) => {
    const [near, far] = [ends.get(source), ends.get(destination)];
    const isHit = faults.some((fault) => near.includes(fault.node) && fault.peers.some((peer) => far.includes(peer)));
    return { ...ways.get(`${source} ${destination}`), isHit, isCut: near.length * far.length > 0 && near.every((from) => far.every((to) => isCut(from, to))) };
  };
  return names.flatMap((one, n) => names.slice(n + 1).map((other) => {
    const there = way(one, other), back = way(other, one);
    return { name: subjectKey("link", one, other), one, other, there, back, isCut: there.isCut || back.isCut, isHit: there.isHit || back.isHit };
  }));
}

/** Returns the sites, each with the sites to which its link is cut. */
export function sitesOf(topology, links, hosts) {
  return Object.keys(topology.sites).map((name) => {
    const own = links.filter((link) => link.one === name || link.other === name);
    const unreached = own.filter((link) => link.isCut).map((link) => (link.one === name ? link.other : link.one));
    const isCutOff = own.length > 1 && own.every((link) => link.there.isCut && link.back.isCut);
    const lacksStore = unreached.includes(topology.store_site) && hosts.some((host) => host.site === name && !host.has_store);
    return { name, unreached, isCutOff, hasMachine: name === topology.machine_site, hasStore: name === topology.store_site, lacksStore };
  });
}

/** Takes from the hosts and lanes what follows from a cut link, so that the link shows it once. */
export function blameLinks(topology, sites, hosts, networks) {
  for (const host of hosts) {
    const site = sites.find((candidate) => candidate.name === host.site);
    if (!site?.unreached.length) continue;
    const isBeyond = (peer) => site.unreached.includes(siteOf(topology, peer));
    const peersOf = (fault) => (fault.peers.length ? fault.peers : hosts.filter((other) => other !== host).map((other) => other.name));
    const isOwn = (fault) => !(fault.cuts && peersOf(fault).every(isBeyond));
    for (const holder of [host, ...host.containers]) holder.faults = holder.faults.filter(isOwn);
    for (const peers of ["unreached", "silent_peers"]) host[peers] = host[peers].filter((peer) => !isBeyond(peer));
    if (site.lacksStore) Object.assign(host, { has_store: true, is_behind: false });
    if (host.unreached.length || host.faults.length) continue;
    host.isCutOff = false;
    for (const network of networks) network.cutAt.delete(host.name);
  }
}
