// Draws packets, drops, a connection's path, and the line that a user drags between hosts, on a canvas over the drawing.
import { isLoss } from "./swarm.js";

export const FLIGHT_S = 0.6; // a real packet is too fast to see
const BURST_S = 1.2, NEAR_PIXELS = 14, SPARKS_MAX = 400, TURN_PIXELS = 14;
const LINE_PIXELS = 12; // the distance of a lane's line from its bottom edge, as in page.css
const isStill = matchMedia("(prefers-reduced-motion: reduce)");

export class Sparks {
  drawn = []; // {x, y, packet}
  drag = null; // {host, x, y}
  #columns = new Map();
  #rows = new Map();

  /** Measures the positions of hosts and lanes. Call it after each change of the drawing. */
  measure(board) {
    this.canvas = board.querySelector("canvas");
    // The canvas covers only the visible part, because each frame repaints all its pixels.
    const scale = devicePixelRatio, { scrollLeft, clientWidth } = board.parentElement, seen = Math.min(clientWidth, board.offsetWidth);
    const left = Math.min(scrollLeft, board.offsetWidth - seen), width = Math.round(seen * scale), height = Math.round(board.offsetHeight * scale);
    Object.assign(this.canvas.style, { left: `${left}px`, width: `${seen}px` });
    if (this.canvas.width !== width || this.canvas.height !== height) Object.assign(this.canvas, { width, height });
    const all = (selector) => [...board.querySelectorAll(selector)], style = getComputedStyle(board);
    this.#columns = new Map(all(".host").map((host) => [host.dataset.host, host.offsetLeft + host.offsetWidth / 2]));
    this.#rows = new Map(all(".lane").map((lane) => [lane.dataset.network, lane.offsetTop + lane.offsetHeight - LINE_PIXELS]));
    this.top = board.querySelector(".hosts").offsetTop + board.querySelector(".hosts").offsetHeight;
    [this.ink, this.bad, this.paper, this.focus] = ["--ink", "--bad", "--card", "--focus"].map((name) => style.getPropertyValue(name));
    this.pen = this.canvas.getContext("2d");
    this.pen.setTransform(scale, 0, 0, scale, -left * scale, 0);
    Object.assign(this.pen, { lineJoin: "round" });
  }

  /** Draws one frame. */
  draw(journal, moment, shows, chosen, steps) {
    if (this.isDirty) this.pen.clearRect(0, 0, 1e6, 1e6);
    this.drawn = [];
    const bursts = new Map(); // one per host
    if (steps.length) this.#path(steps);
    else if (!isStill.matches) {
      for (const { at, value } of journal.between("drops", moment - BURST_S, moment)) {
        if (isLoss(value) && !bursts.has(value.node)) bursts.set(value.node, [value.network, moment - at]);
      }
      for (const packet of journal.between("packet", moment - FLIGHT_S - BURST_S, moment).filter(shows)) {
        const age = moment - packet.at, { target, network, lost } = packet.value;
        if (age <= FLIGHT_S && this.drawn.length < SPARKS_MAX) this.#spark(packet, age / FLIGHT_S);
        else if (age > FLIGHT_S && lost && isLoss({ reason: lost })) bursts.set(target, [network, age - FLIGHT_S]);
      }
    }
    this.#squares(this.drawn, this.ink, 8);
    this.#squares(this.drawn.filter((spark) => spark.packet === chosen), this.focus, 16);
    for (const [host, burst] of bursts) this.#burst(host, ...burst);
    if (this.drag) this.#line();
    this.isDirty = this.drawn.length || bursts.size || this.drag || steps.length;
  }

  /** Returns the packet that is drawn nearest to a point of the board, if one is near. */
  packetAt(x, y) {
    const distance = (spark) => Math.hypot(spark.x - x, spark.y - y);
    return this.drawn.filter((spark) => distance(spark) < NEAR_PIXELS).sort((a, b) => distance(a) - distance(b))[0]?.packet;
  }

  // A packet moves down from its source, along the lane, and up to its target. A lost one stays in the lane.
  #spark(packet, part) {
    const { source, target, network, lost } = packet.value;
    const from = this.#columns.get(source) - 3, to = this.#columns.get(target) + 3, depth = this.#rows.get(network) - this.top;
    const across = Math.abs(to - from), way = part * (depth + across + (lost ? 0 : depth));
    const x = from + Math.sign(to - from) * Math.min(across, Math.max(0, way - depth));
    const y = this.top + Math.min(depth, way) - Math.max(0, way - depth - across);
    if (!Number.isNaN(x + y)) this.drawn.push({ x, y, packet }); // NaN: its host or network is gone
  }

  // A packet can go up and down several times at one host. Each time is drawn beside the last.
  #path(steps) {
    const pen = this.pen, turns = new Map();
    const points = steps.flatMap(({ node, network, stage }) => {
      const turn = turns.get(node) ?? 0, x = this.#columns.get(node) + TURN_PIXELS * turn, y = this.#rows.get(network);
      if (stage !== "transmit" && stage !== "deliver") return [{ x, y }];
      turns.set(node, turn + 1);
      return stage === "transmit" ? [{ x, y: this.top }, { x, y }] : [{ x, y }, { x, y: this.top }];
    }).filter(({ x, y }) => !Number.isNaN(x + y));
    Object.assign(pen, { strokeStyle: this.ink, lineWidth: 4 });
    pen.beginPath();
    for (const { x, y } of points) pen.lineTo(x, y);
    pen.stroke();
    this.#squares(points.slice(-1), steps.at(-1).lost ? this.bad : this.focus, 16);
  }

  #squares(sparks, color, pixels) {
    for (const [fill, side] of sparks.length ? [[this.paper, pixels + 2], [color, pixels]] : []) {
      this.pen.fillStyle = fill;
      for (const { x, y } of sparks) this.pen.fillRect(Math.round(x) - side / 2, Math.round(y) - side / 2, side, side);
    }
  }

  #burst(host, network, age) {
    const x = this.#columns.get(host), y = this.#rows.get(network) ?? this.top + 8, pen = this.pen;
    Object.assign(pen, { strokeStyle: this.bad, fillStyle: this.bad, lineWidth: 3 });
    pen.beginPath();
    pen.arc(x, y, 6 + (5 * age) / BURST_S, 0, 2 * Math.PI);
    pen.stroke();
  }

  #line() {
    Object.assign(this.pen, { strokeStyle: this.bad, lineWidth: 4 });
    this.pen.beginPath();
    this.pen.moveTo(this.#columns.get(this.drag.host), this.top / 2);
    this.pen.lineTo(this.drag.x, this.drag.y);
    this.pen.stroke();
  }
}
