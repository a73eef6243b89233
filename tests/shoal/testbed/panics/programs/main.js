// Ends in the way that its argument names.
const assert = require("assert");
const EventEmitter = require("events");

const message = "invalid state";
const client = { lastError: null, _closeAfterHandlingError: false, cause: new TypeError("a field") };
const fields = Object.fromEntries(Array.from({ length: 400 }, (_, number) => [`f${number}Error`, false]));
const ways = {
  throw() { throw new Error(message); },
  string() { throw message; },
  object() { throw { message }; },
  event() { new EventEmitter().emit("error", Object.assign(new Error(message), { client })); },
  many() { throw Object.assign(new Error(message), fields); },
  rejection() { Promise.reject(new Error(message)); },
  assert() { assert(false, message); },
  minified() { eval(`${"0;".repeat(600)}throw new Error(message)`); },
  handler() {
    process.on("uncaughtException", (error) => { throw error; });
    ways.throw();
  },
  logged() {
    console.error(`Node.js ${process.version}`);
    console.error(Object.assign(new Error(message), { client }));
    process.exit(1);
  },
};
setImmediate(ways[process.argv[2]]);
