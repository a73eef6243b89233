// txn-list-append and txn-rw-register: all keys are one value of the service lin-kv, changed with compare-and-set.
// Wrong: "copy" (each node has its own), "dirty" (a refused transaction leaves its writes behind).
const node = require('./node')
const how = process.argv[2]
const own = {}

const load = async () => {
  if (how === 'copy') return own
  try {
    return (await node.ask('lin-kv', { type: 'read', key: 'all' })).value
  } catch (error) {
    if (error.code === 20) return {}
    throw error
  }
}
const store = (from, to) => how === 'copy' ? Object.assign(own, to) : node.ask('lin-kv', { type: 'cas', key: 'all', from, to, create_if_not_exists: true })

const run = (txn, state) => txn.map(([kind, key, value]) => {
  if (kind === 'append') state[key] = [...(state[key] || []), value]
  if (kind === 'w') state[key] = value
  return [kind, key, kind === 'r' ? (key in state ? state[key] : null) : value]
})

let count = 0
node.on('txn', async ({ txn, msg_id: id }, client) => {
  for (;;) {
    const before = await load()
    const after = { ...before }
    const answer = run(txn, after)
    try {
      await store(before, after)
    } catch (error) {
      if (error.code === 22) continue
      throw error
    }
    if (how !== 'dirty' || ++count % 5) return { txn: answer }
    node.send(client, { type: 'error', in_reply_to: id, code: 30, text: 'a conflict' })
    return null
  }
})
