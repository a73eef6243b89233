// Runs an unmodified JavaScript program on virtual time: node --require shim.js PROGRAM
//
//   simulation --[now, lines]--> the program runs until idle --[now, lines, wake, ends]--> simulation
//
// Each message is a line of JSON on a socket. Virtual time stands still while the program computes.
// This file must run on Node.js 12, which Ubuntu 22.04 ships (node_js.py).
'use strict'

const fs = require('fs')
const crypto = require('crypto')
const { builtinModules, syncBuiltinESMExports } = require('module')
const { performance } = require('perf_hooks')
const { PassThrough } = require('stream')

const START = JSON.parse(process.env.SHOAL_START)
delete process.env.SHOAL_START
const real = { setImmediate, readSync: fs.readSync, writeSync: fs.writeSync }

// How far each read of the clock advances it, in seconds, so that a busy-wait loop terminates.
const LOOK_S = 1e-6
// Async resources that keep a program busy while no timer is due. They complete quickly in real time.
const BUSY = /^(Immediate|TickObject|FS|FileHandle|CloseReq|GetAddrInfo|.*Request|RandomBytes|Zlib|ScryptJob|PBKDF2Job)/

let now = START.now
let written = []
let partial = ''
const timers = new Map()
let timersSet = 0

// --- time ---------------------------------------------------------------------------------------

const look = () => (now += LOOK_S)
const RealDate = Date
const wall = () => Math.floor((START.epoch + look()) * 1000)

global.Date = class Date extends RealDate {
  constructor (...given) {
    if (given.length) super(...given)
    else super(wall())
  }

  static now () { return wall() }
}
// Date() without "new" returns a string.
global.Date = new Proxy(global.Date, { apply: () => new RealDate(wall()).toString() })
performance.now = () => look() * 1000
const hrtime = before => {
  const t = look()
  const [s, ns] = [Math.floor(t), Math.floor((t % 1) * 1e9)]
  if (!before) return [s, ns]
  return ns < before[1] ? [s - before[0] - 1, ns - before[1] + 1e9] : [s - before[0], ns - before[1]]
}
hrtime.bigint = () => BigInt(Math.floor(look() * 1e9))
process.hrtime = hrtime
process.uptime = () => look() - START.now

class Timer {
  constructor (act, delay, given, repeats) {
    this.id = ++timersSet
    this.delay = Math.max(Number(delay) || 0, 1) / 1000
    this.act = act
    this.given = given
    this.repeats = repeats
    this.isReferenced = true
    this.at = now + this.delay
    timers.set(this.id, this)
  }

  ref () { this.isReferenced = true; return this }
  unref () { this.isReferenced = false; return this }
  hasRef () { return this.isReferenced }
  refresh () { this.at = now + this.delay; timers.set(this.id, this); return this }
  close () { timers.delete(this.id); return this }
  [Symbol.toPrimitive] () { return this.id }
}
const clear = timer => { if (timer != null) timers.delete(typeof timer === 'object' ? timer.id : Number(timer)) }
const replaced = {
  setTimeout: (act, delay, ...given) => new Timer(act, delay, given, false),
  setInterval: (act, delay, ...given) => new Timer(act, delay, given, true),
  clearTimeout: clear,
  clearInterval: clear
}
Object.assign(global, replaced)
Object.assign(require('timers'), replaced)
const sleep = (delay, value) => new Promise(resolve => replaced.setTimeout(resolve, delay, value))
replaced.setTimeout[require('util').promisify.custom] = sleep
if (builtinModules.includes('timers/promises')) {
  const promised = require('timers/promises')
  promised.setTimeout = sleep
  if (promised.scheduler) promised.scheduler.wait = delay => sleep(delay)
  promised.setInterval = async function * (delay, value) { for (;;) yield await sleep(delay, value) }
}

// --- rng: mulberry32, from the seed -------------------------------------------------------------

let state = crypto.createHash('sha256').update(START.seed).digest().readUInt32LE()
const rng = () => {
  state = (state + 0x6D2B79F5) >>> 0
  let t = state
  t = Math.imul(t ^ (t >>> 15), t | 1)
  t ^= t + Math.imul(t ^ (t >>> 7), t | 61)
  return ((t ^ (t >>> 14)) >>> 0) / 4294967296
}
const fill = bytes => {
  const view = new Uint8Array(bytes.buffer || bytes, bytes.byteOffset || 0, bytes.byteLength)
  for (let i = 0; i < view.length; i++) view[i] = Math.floor(rng() * 256)
  return bytes
}
const later = (result, done) => done ? void process.nextTick(done, null, result) : result
const uuid = () => {
  const bytes = fill(Buffer.alloc(16))
  bytes[6] = (bytes[6] & 0x0f) | 0x40
  bytes[8] = (bytes[8] & 0x3f) | 0x80
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}
Math.random = rng
crypto.randomBytes = (size, done) => later(fill(Buffer.alloc(size)), done)
crypto.randomFillSync = bytes => fill(bytes)
crypto.randomUUID = uuid
crypto.randomInt = (low, high, done) => {
  if (high === undefined || typeof high === 'function') [low, high, done] = [0, low, high]
  return later(low + Math.floor(rng() * (high - low)), done)
}
for (const web of [crypto.webcrypto, globalThis.crypto]) {
  if (web) Object.defineProperties(web, { getRandomValues: { value: fill }, randomUUID: { value: uuid } })
}
Object.defineProperty(process, 'pid', { value: START.pid })

// --- standard input and output ------------------------------------------------------------------

const input = new PassThrough()
input.fd = 0
Object.defineProperty(process, 'stdin', { get: () => input })

const write = data => {
  partial += typeof data === 'string' ? data : Buffer.from(data).toString()
  const lines = partial.split('\n')
  partial = lines.pop()
  for (const line of lines) written.push(line)
}
process.stdout.write = (data, encoding, done) => {
  write(data)
  const called = typeof encoding === 'function' ? encoding : done
  if (called) process.nextTick(called)
  return true
}
fs.writeSync = (file, data, ...others) => {
  if (file !== 1) return real.writeSync(file, data, ...others)
  write(data)
  return Buffer.byteLength(data)
}
const refuse = (name, file) => {
  if (file !== 0 && file !== '/dev/stdin') return
  throw new Error(`${name} on standard input does not work on virtual time: use process.stdin, or --clock real`)
}
fs.readSync = (file, ...others) => { refuse('fs.readSync', file); return real.readSync(file, ...others) }
const readFileSync = fs.readFileSync
fs.readFileSync = (file, ...others) => { refuse('fs.readFileSync', file); return readFileSync(file, ...others) }
syncBuiltinESMExports()

// --- turns --------------------------------------------------------------------------------------

const report = message => {
  let rest = Buffer.from(JSON.stringify(message) + '\n')
  while (rest.length) rest = rest.subarray(real.writeSync(START.channel, rest))
}
let received = Buffer.alloc(0)
const piece = Buffer.alloc(65536)
const hear = () => {
  for (;;) {
    const end = received.indexOf(10)
    if (end >= 0) {
      const message = JSON.parse(received.subarray(0, end).toString())
      received = received.subarray(end + 1)
      return message
    }
    const size = real.readSync(START.channel, piece, 0, piece.length, null)
    if (!size) process.exit(0)
    received = Buffer.concat([received, piece.subarray(0, size)])
  }
}
const next = () => {
  let first = null
  for (const timer of timers.values()) {
    if (!first || timer.at < first.at || (timer.at === first.at && timer.id < first.id)) first = timer
  }
  return first
}
// Returns a polyfill of process.getActiveResourcesInfo, for Node.js before 16.14.
const watchResources = () => {
  const immediates = new Map()
  require('async_hooks').createHook({
    init: (id, type, trigger, resource) => { if (type === 'Immediate') immediates.set(id, resource) }
  }).enable()
  return () => {
    // An immediate is unref'd when it starts to run, or is cleared.
    for (const [id, immediate] of immediates) if (!immediate.hasRef()) immediates.delete(id)
    return [...immediates.values(), ...process._getActiveRequests()].map(resource => resource.constructor.name)
  }
}
const activeResources = process.getActiveResourcesInfo || watchResources()
const isBusy = () => activeResources().some(name => BUSY.test(name))

// Calls `then` once all pending work has run: promises, immediates and file I/O.
const settle = then => real.setImmediate(() => isBusy() ? settle(then) : then())

const turn = () => {
  const timer = next()
  if (timer && timer.at <= now) {
    if (timer.repeats) timer.at = now + timer.delay
    else timers.delete(timer.id)
    real.setImmediate(() => settle(turn))
    timer.act(...timer.given)
    return
  }
  const listens = input.listenerCount('data') + input.listenerCount('readable') > 0
  if (!listens && ![...timers.values()].some(timer => timer.isReferenced)) return // Node.js would exit here
  const lines = written
  written = []
  report([now, lines, timer ? timer.at : null, false])
  const [time, given] = hear()
  now = Math.max(now, time)
  for (const line of given) input.write(line)
  settle(turn)
}
process.on('exit', () => {
  if (partial) written.push(partial)
  report([now, written, null, true])
})
settle(turn)
