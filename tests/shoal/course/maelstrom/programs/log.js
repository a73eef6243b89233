// kafka: each log is one value of the service lin-kv, and a message is appended with compare-and-set.
// Wrong: "local" (each node counts offsets by itself), "early" (confirmed, but not kept), "holes" (a poll
// leaves out every fifth message), "again" (a retry appends a second time), "reverse" (the newest come first).
const node = require('./node')
const how = process.argv[2]
const local = {}
const committed = {}

const read = async key => {
  if (how === 'local') return (local[key] = local[key] || [])
  try {
    return (await node.ask('lin-kv', { type: 'read', key })).value
  } catch (error) {
    if (error.code === 20) return []
    throw error
  }
}
const append = async (key, message) => {
  for (;;) {
    const log = await read(key)
    if (how === 'local') return log.push(message) - 1
    try {
      await node.ask('lin-kv', { type: 'cas', key, from: log, to: [...log, message], create_if_not_exists: true })
      return log.length
    } catch (error) {
      if (error.code !== 22) throw error
    }
  }
}

node.on('send', async ({ key, msg }) => {
  if (how === 'early' && msg % 4 === 0) {
    return { offset: await append(key, null) }
  }
  const offset = await append(key, msg)
  if (how === 'again' && msg % 7 === 0) await append(key, msg)
  return { offset }
})
node.on('poll', async ({ offsets }) => {
  const msgs = {}
  for (const [key, from] of Object.entries(offsets)) {
    const pairs = (await read(key)).map((message, offset) => [offset, message]).slice(from, from + 10)
    msgs[key] = pairs.filter(([offset, message]) => message !== null && (how !== 'holes' || offset % 5 !== 1 || offset === from))
    if (how === 'reverse') msgs[key].reverse()
  }
  return { msgs }
})
node.on('commit_offsets', ({ offsets }) => { Object.assign(committed, offsets); return {} })
node.on('list_committed_offsets', ({ keys }) => ({
  offsets: Object.fromEntries(keys.filter(key => key in committed).map(key => [key, committed[key]]))
}))
