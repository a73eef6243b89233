// Runs an unmodified JavaScript program on virtual time: node --require shim.js PROGRAM
//
// turns.py drives it, and describes the protocol. Virtual time stands still while the program computes.
'use strict'

const fs = require('fs')
const crypto = require('crypto')
const { builtinModules, syncBuiltinESMExports } = require('module')
const { performance } = require('perf_hooks')
const { PassThrough } = require('stream')
const zlib = require('zlib')

const [CHANNEL, BEGIN, EPOCH, SEED, PID] = process.env.SHOAL_START.split(' ').map(Number)
delete process.env.SHOAL_START
const real = { setImmediate, readSync: fs.readSync, writeSync: fs.writeSync }

// How far each read of the clock advances it, so that a busy-wait loop terminates.
const LOOK_NS = 1000
// Async resources that keep a program busy while no timer is due. They complete quickly in real time.
const BUSY = /^(Immediate|TickObject|FS|FileHandle|CloseReq|GetAddrInfo|.*Request|RandomBytes|Zlib|ScryptJob|PBKDF2Job)/

let now = BEGIN // in nanoseconds
let partial = ''
const timers = new Map()
let timersSet = 0

// --- time ---------------------------------------------------------------------------------------

const look = () => (now += LOOK_NS)
const RealDate = Date
const wall = () => Math.round(EPOCH / 1e6) + Math.floor(look() / 1e6)

global.Date = class Date extends RealDate {
  constructor (...given) {
    if (given.length) super(...given)
    else super(wall())
  }

  static now () { return wall() }
}
// Date() without "new" returns a string.
global.Date = new Proxy(global.Date, { apply: () => new RealDate(wall()).toString() })
performance.now = () => look() / 1e6
const hrtime = before => {
  const t = look()
  const [s, ns] = [Math.floor(t / 1e9), t % 1e9]
  if (!before) return [s, ns]
  return ns < before[1] ? [s - before[0] - 1, ns - before[1] + 1e9] : [s - before[0], ns - before[1]]
}
hrtime.bigint = () => BigInt(look())
process.hrtime = hrtime
process.uptime = () => (look() - BEGIN) / 1e9

class Timer {
  constructor (act, delay, given, repeats) {
    this.id = ++timersSet
    this.delay = Math.round(Math.min(Math.max(Number(delay) || 0, 1), 2 ** 40) * 1e6)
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

let state = SEED % 2 ** 32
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
Object.defineProperty(process, 'pid', { value: PID })

// --- standard input and output ------------------------------------------------------------------

const input = new PassThrough()
input.fd = 0
Object.defineProperty(process, 'stdin', { get: () => input })

const write = data => {
  partial += typeof data === 'string' ? data : Buffer.from(data).toString()
  const lines = partial.split('\n')
  partial = lines.pop()
  for (const line of lines) step('line', line)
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

// --- files: a rename is a step -------------------------------------------------------------------

const renameSync = fs.renameSync
fs.renameSync = (from, to) => { renameSync(from, to); step('write') }
fs.promises.rename = async (from, to) => fs.renameSync(from, to)
fs.rename = (from, to, done) => { fs.promises.rename(from, to).then(() => process.nextTick(done, null), done) }

// --- work that process.getActiveResourcesInfo does not list ---------------------------------------

let unlistedJobs = 0
// A proxy keeps the properties of the function, from which util.promisify learns the names of its results.
const countCallback = original => new Proxy(original, {
  apply (_, self, given) {
    const done = given[given.length - 1]
    if (typeof done !== 'function') return original.apply(self, given)
    original.call(self, ...given.slice(0, -1), (...results) => { unlistedJobs--; done(...results) })
    unlistedJobs++ // only now, because wrong arguments throw
  }
})
const countPromise = original => async function (...given) {
  // A stream of data can wait for a timer, and virtual time must go on for that.
  const count = given[1]?.[Symbol.asyncIterator] ? 0 : 1
  unlistedJobs += count
  try {
    return await original.apply(this, given)
  } finally {
    unlistedJobs -= count
  }
}
// Node.js reads and writes a whole file in one job of its thread pool.
for (const name of ['readFile', 'writeFile', 'appendFile']) {
  fs[name] = countCallback(fs[name])
  fs.promises[name] = countPromise(fs.promises[name])
}
const countEach = (owner, names, count) => {
  for (const name of names.split(' ')) owner[name] = count(owner[name])
}
countEach(crypto, 'pbkdf2 scrypt argon2 hkdf sign verify generateKey generateKeyPair generatePrime checkPrime', countCallback)
countEach(crypto.subtle, 'digest sign verify encrypt decrypt generateKey deriveKey deriveBits', countPromise)
countEach(crypto.subtle, 'importKey exportKey wrapKey unwrapKey', countPromise)
// The streams of zlib are not counted: their reader can wait for a timer.
countEach(zlib, 'gzip gunzip unzip deflate inflate deflateRaw inflateRaw', countCallback)
countEach(zlib, 'brotliCompress brotliDecompress zstdCompress zstdDecompress', countCallback)
syncBuiltinESMExports()

// --- turns --------------------------------------------------------------------------------------

let received = Buffer.alloc(0)
const piece = Buffer.alloc(65536)
const receive = () => {
  const size = real.readSync(CHANNEL, piece, 0, piece.length, null)
  if (!size) process.reallyExit(0)
  received = Buffer.concat([received, piece.subarray(0, size)])
}
// Reports a step, waits for the response, and returns the new input.
const step = (kind, rest = '') => {
  let unsent = Buffer.from(`${kind} ${now} ${rest}\n`)
  while (unsent.length) unsent = unsent.subarray(real.writeSync(CHANNEL, unsent))
  while (!received.includes(10)) receive()
  const begin = received.indexOf(10) + 1
  const [time, size] = received.toString('latin1', 0, begin).split(' ').map(Number)
  while (received.length < begin + size) receive()
  const given = received.subarray(begin)
  received = Buffer.alloc(0)
  now = Math.max(now, time)
  return given
}
const next = () => {
  let first = null
  for (const timer of timers.values()) {
    if (!first || timer.at < first.at || (timer.at === first.at && timer.id < first.id)) first = timer
  }
  return first
}
const { getActiveResourcesInfo } = process
const isBusy = () => unlistedJobs > 0 || getActiveResourcesInfo().some(name => BUSY.test(name))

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
  const given = step('idle', timer ? timer.at : -1)
  if (given.length) input.write(given)
  settle(turn)
}
process.on('exit', () => { if (partial) step('line', partial) })
step('ready')
settle(turn)
