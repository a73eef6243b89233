// Makes the SVG and the CSV of a plot of latency.js. It uses no browser APIs. curves.js says what a `view` is.
import { countOf, weightOf } from "./figures.js";
import { Latency, MARKS } from "./latency.js";
import { PICTURE_WIDTH, labelShape, markShapes, pictureOf, widthOfText } from "./picture.js";
import { figure } from "./swarm.js";

const PICTURE_HEIGHT = 300;

/** Returns a note if the points are only a sample of the calls; else none. */
export function sampleNotes(points, consequence) {
  const count = countOf(points);
  return count > points.length ? [`The dots are a random sample: ${figure(points.length)} of ${figure(count)}. ${consequence}`] : [];
}

/** Returns the plot as SVG, without the outcomes that are `hidden`. */
export function dotsPicture({ axis, source, notes }, points, hidden) {
  const latency = Object.assign(new Latency(points, axis.part, PICTURE_HEIGHT), { hidden }), layers = latency.layers(PICTURE_WIDTH).filter(({ mark }) => !hidden.has(mark));
  const keys = layers.map(({ mark, client, color, count }) => ({ label: `${client && `${client}: `}${figure(count)} ${MARKS[mark].words}`, mark: MARKS[mark], color }));
  const shapes = [...layers.map(({ mark, color, places }) => markShapes(MARKS[mark], color, places)), ...latency.labels(PICTURE_WIDTH, widthOfText).map(labelShape)].join("\n");
  return pictureOf({ title: `Latency of ${source}`, axis, keys, shapes, notes, height: latency.height, ticks: latency.ticks, quantity: "Latency, log scale" });
}

export function dotRows({ axis, source, timing }, points) {
  // A ring around a doubled write is no request of its own.
  return points.filter((point) => point[2] !== "doubled").sort((a, b) => a[0] - b[0]).map((point) => {
    const [began, latency, outcome, client, request, answer] = point;
    return { source, [axis.column("sent")]: began, latency_s: latency, outcome, client, request, answer, stands_for_requests: weightOf(point), timing };
  });
}
