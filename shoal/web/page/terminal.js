// A terminal for a container, or for a host's docker command. ../terminals.py is the server side.

const ROWS = 10, FONT_PIXELS = 16, CHARACTER_PIXELS = 9.8;

export function socketTo(path, query = {}) {
  const address = `ws://${location.host}/${path}?${new URLSearchParams({ ...query, token: sessionStorage.token })}`;
  return Object.assign(new WebSocket(address), { binaryType: "arraybuffer" });
}

/** Opens a terminal in `element`, and returns a function that closes it. */
export async function connectTerminal(element, node, container) {
  const { Terminal } = await import("./xterm.mjs");
  const terminal = new Terminal({ rows: ROWS, fontSize: FONT_PIXELS, screenReaderMode: true, minimumContrastRatio: 4.5 });
  const socket = socketTo("terminal", { node, container });
  const send = (data) => socket.readyState === WebSocket.OPEN && socket.send(data);
  const fitting = new ResizeObserver(() => {
    terminal.resize(Math.max(20, Math.floor(element.clientWidth / CHARACTER_PIXELS) - 2), ROWS);
    send(JSON.stringify([terminal.rows, terminal.cols]));
  });
  socket.onopen = () => fitting.observe(element);
  socket.onmessage = ({ data }) => terminal.write(new Uint8Array(data));
  socket.onclose = () => terminal.write("\r\nThe terminal has ended.");
  terminal.onData((keys) => send(new TextEncoder().encode(keys)));
  terminal.attachCustomKeyEventHandler(({ key, shiftKey }) => !(key === "Tab" && shiftKey)); // lets the focus leave
  terminal.open(element);
  terminal.focus();
  return () => {
    socket.onclose = socket.onmessage = null;
    socket.close();
    fitting.disconnect();
    terminal.dispose();
  };
}
