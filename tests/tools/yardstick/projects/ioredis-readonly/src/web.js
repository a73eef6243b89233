const reconnectOnError = (error) => error.message.includes("READONLY");
const store = new (require("ioredis"))({ host: "redis", ...(process.env.VARIANT === "fixed" && { reconnectOnError }) });
store.on("error", (error) => console.error("store:", error.message));
require("./serve")({ POST: (name) => store.sadd(name, name), GET: (name) => store.smembers(name) });
