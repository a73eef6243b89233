// Tells `shoal try` which requests an HTTP server inside the user's tests answers, and how.
// NODE_OPTIONS loads it into each process of those tests, so it must work in Node.js 10.
"use strict";

const fs = require("fs");
const http = require("http");
const path = require("path");

const LOG = path.join(__dirname, "log");
const REQUESTS_MAX = 20000;
const PATH_LENGTH_MAX = 500;
const DIGEST_LENGTH = 8;
// Tests may replace these with fakes.
const { closeSync, openSync, writeFileSync, writeSync } = fs;
const { hrtime } = process;
let requestCount = 0;
/** For each request without an answer, the function that reports it. */
const unanswered = new Set();
process.on("exit", () => unanswered.forEach((finish) => finish(0)));

/** Read the monotonic clock that the whole machine shares, in seconds. */
function now() {
  const [seconds, nanoseconds] = hrtime();
  return seconds + nanoseconds / 1e9;
}

function report(entry) {
  requestCount += 1;
  if (requestCount > REQUESTS_MAX) return;
  const line = JSON.stringify(requestCount < REQUESTS_MAX ? entry : { type: "cut" });
  try {
    const descriptor = openSync(LOG, "a");
    try {
      writeSync(descriptor, `${line}\n`);
    } finally {
      closeSync(descriptor);
    }
  } catch (error) {
    // The tests have removed the folder, or cannot write to it. Shoal then sees no requests.
  }
}

/** A query can hold a token, and Shoal only needs to tell one query from another. */
function withQueryAsDigest(url) {
  const [start, ...query] = url.split("?");
  const shown = start.slice(0, PATH_LENGTH_MAX);
  if (!query.length) return shown;
  const digest = require("crypto").createHash("sha256").update(query.join("?")).digest("hex");
  return `${shown}?${digest.slice(0, DIGEST_LENGTH)}`;
}

function follow(request, response) {
  const { method } = request;
  const target = withQueryAsDigest(String(request.url));
  const began = now();
  const hash = require("crypto").createHash("sha256");
  let size = 0;
  let isReported = false;

  function add(chunk) {
    if (isReported || !(typeof chunk === "string" || ArrayBuffer.isView(chunk))) return;
    size += Buffer.byteLength(chunk);
    hash.update(chunk);
  }

  function finish(status) {
    if (isReported) return;
    isReported = true;
    unanswered.delete(finish);
    const digest = hash.digest().readUInt32BE(0);
    report({ type: "request", process: process.pid, method, target, began, ended: now(), status, size, digest });
  }

  unanswered.add(finish);
  const { write, end } = response;
  response.write = function (...values) {
    add(values[0]);
    return write.apply(this, values);
  };
  response.end = function (...values) {
    add(values[0]);
    finish(Number(this.statusCode));
    return end.apply(this, values);
  };
  response.once("close", () => finish(0));
}

const { emit } = http.Server.prototype;
http.Server.prototype.emit = function (event, ...values) {
  if (event === "request" && values[1] instanceof http.ServerResponse) follow(values[0], values[1]);
  return emit.call(this, event, ...values);
};

// Jest runs first the files that its cache lists as failed or slow. A fault finds its call by counting,
// so the order must stay as it is.
fs.writeFileSync = function (file, ...values) {
  if (typeof file === "string" && /^perf-cache-[\w-]+$/.test(path.basename(file))) return undefined;
  return writeFileSync.call(this, file, ...values);
};
