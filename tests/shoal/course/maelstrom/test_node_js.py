"""A Node.js that cannot run programs is the machine's fault, and one that can runs them on virtual time."""

import pytest

from shoal.course.maelstrom.programs.choose import choose
from shoal.course.maelstrom.programs.launcher import StartError
from tests.shoal.course.maelstrom.runs import PROGRAMS, run
from tests.support.stand_ins import stand_in

COUNTER = str(PROGRAMS / "counter.js")


@pytest.mark.parametrize("command", [(COUNTER,), ("node", COUNTER)])
@pytest.mark.parametrize(
    ("says", "code", "refusal"),
    [
        ("v24.21.0", 0, r"this machine's Node.js is too old: .* version 24.21.0, and Shoal needs 26"),
        ("libnode.so is missing", 127, r"this machine's Node.js does not work .*libnode.so is missing"),
    ],
)
def test_an_unusable_node_js_is_refused(tmp_path, monkeypatch, command, says, code, refusal):
    monkeypatch.setenv("PATH", str(stand_in(tmp_path, "node", says, code=code).parent))
    with pytest.raises(StartError, match=refusal):
        choose(command[0], command[1:])


def test_a_missing_node_js_is_named_with_its_remedy(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(StartError, match=r"needs Node.js 26, which is not installed: .*nodejs.org"):
        choose(COUNTER, [])


@pytest.mark.slow
@pytest.mark.long
def test_virtual_time_waits_for_immediates_and_files(node_js, tmp_path):
    """Node.js leaves some jobs out when it lists what it is busy with."""
    program = tmp_path / "program.js"
    program.write_text("""
        const fs = require('fs')
        const { performance } = require('perf_hooks')
        const answer = (message, fields) => console.log(JSON.stringify({
          src: message.dest, dest: message.src, body: { ...fields, in_reply_to: message.body.msg_id }
        }))
        require('readline').createInterface({ input: process.stdin }).on('line', async line => {
          const message = JSON.parse(line)
          if (message.body.type === 'init') return answer(message, { type: 'init_ok' })
          const begun = performance.now()
          clearImmediate(setImmediate(() => {}))
          for (let i = 0; i < 20; i++) await new Promise(resolve => setImmediate(resolve))
          await fs.promises.readFile(__filename)
          await new Promise(resolve => fs.readFile(__filename, resolve))
          await fs.promises.writeFile('state', 'a')
          await new Promise(resolve => fs.appendFile('state', 'b', resolve))
          const handle = await fs.promises.open('state', 'r+')
          await handle.readFile()
          await handle.writeFile('c')
          await handle.close()
          await new Promise(resolve => require('crypto').pbkdf2('a', 'b', 9999, 8, 'sha1', resolve))
          const [crypto, large] = [require('crypto'), Buffer.alloc(1e6)]
          await new Promise(resolve => require('zlib').gzip(large, resolve))
          await require('util').promisify(crypto.generateKeyPair)('ed25519').then(keys => keys.publicKey.type)
          await crypto.webcrypto.subtle.digest('SHA-256', large)
          const isAtOnce = performance.now() - begun < 0.01
          answer(message, { type: 'echo_ok', echo: isAtOnce ? message.body.echo : 'time has passed' })
        })
    """)
    result = run("echo", str(program), nodes=1, time_limit_s=2.0)
    assert result.passed, result
