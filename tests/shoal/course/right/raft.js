// A right Raft in JavaScript. A new leader appends an empty entry, and peers answer with messages of their own.
const node = require('./node.js')

let [term, vote, log] = node.load('raft', [0, null, [[0, null]]])
let role = 'follower', leader, votes, timer, applied = 0
const next = {}, match = {}, store = new Map(), done = new Map(), waiting = new Map()
const keep = () => node.save('raft', [term, vote, log])
const nameOf = request => `${request.src}/${request.msg_id}`
const lastTerm = () => log.at(-1)[0]

function wait () {
  clearTimeout(timer)
  timer = setTimeout(() => { wait(); if (role !== 'leader') campaign() }, 600 + 600 * Math.random())
}

function see (message) {
  if (message.term > term) { [term, vote, role, leader] = [message.term, null, 'follower', null]; keep() }
  return message.term === term
}

function campaign () {
  [term, vote, role, leader, votes] = [term + 1, node.id, 'candidate', null, new Set([node.id])]
  keep()
  const request = { term, candidate_id: node.id, last_log_index: log.length - 1, last_log_term: lastTerm() }
  for (const other of node.others) {
    node.call(other, 'request_vote', reply => {
      if (!see(reply) || role !== 'candidate' || !reply.vote_granted) return
      if (2 * votes.add(other).size <= node.ids.length) return
      [role, leader] = ['leader', node.id]
      for (const one of node.others) [next[one], match[one]] = [log.length, 0]
      append(null)
    }, request)
  }
}

function append (request) { log.push([term, request]); keep(); beat() }
function beat () { if (role === 'leader') node.others.forEach(push) }
function push (other) {
  const before = next[other] - 1
  node.send(other, 'append_entries', { term, before, was: log[before][0], entries: log.slice(before + 1), applied })
}

function execute ({ type, key, value, from, to }) {
  if (type !== 'write' && !store.has(key)) return { type: 'error', code: 20 }
  if (type === 'read') return { value: store.get(key) }
  if (type === 'cas' && store.get(key) !== from) return { type: 'error', code: 22 }
  store.set(key, type === 'cas' ? to : value)
  return {}
}

function commit (index) {
  while (applied < index) {
    const request = log[++applied][1]
    if (!request || done.has(nameOf(request))) continue
    done.set(nameOf(request), execute(request))
    if (waiting.delete(nameOf(request))) node.reply(request, done.get(nameOf(request)))
  }
}

node.on('init', wait)
node.on('status', message => node.reply(message, { role }))
node.on('request_vote', message => {
  const lead = message.last_log_term - lastTerm() || message.last_log_index - (log.length - 1)
  const granted = see(message) && [null, message.candidate_id].includes(vote) && lead >= 0
  if (granted) { vote = message.candidate_id; keep(); wait() }
  node.reply(message, { term, vote_granted: granted })
})
node.on('append_entries', message => {
  const { src, before, entries } = message
  if (!see(message)) return node.send(src, 'appended', { term })
  ;[role, leader] = ['follower', src]
  wait()
  if (log[before]?.[0] !== message.was) return node.send(src, 'appended', { term, back: applied + 1 })
  entries.forEach((entry, at) => {
    if (log[before + 1 + at]?.[0] !== entry[0]) { log.splice(before + 1 + at, Infinity, entry); keep() }
  })
  commit(Math.min(message.applied, before + entries.length))
  node.send(src, 'appended', { term, last: before + entries.length })
})
node.on('appended', message => {
  const { src, back, last } = message
  if (!see(message) || role !== 'leader') return
  if (back) { next[src] = back; return push(src) }
  match[src] = Math.max(match[src], last ?? 0)
  next[src] = Math.max(next[src], match[src] + 1)
  const shared = [log.length - 1, ...Object.values(match)].sort((a, b) => a - b)[node.ids.length >> 1]
  if (log[shared][0] === term) commit(shared)
})
node.on('forward', ({ request }) => role === 'leader' && append(request))
for (const type of ['read', 'write', 'cas']) {
  node.on(type, request => {
    if (!leader) return node.refuse(request, 11, 'no leader')
    waiting.set(nameOf(request), request)
    role === 'leader' ? append(request) : node.send(leader, 'forward', { request })
  })
}
setInterval(beat, 200)
