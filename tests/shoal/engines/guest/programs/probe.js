// Prints all that differs between two ordinary runs.
const files = require("fs").promises, order = [];
Promise.all([..."abcdef"].map((name) => files.stat("/").then(() => order.push(name)))).then(() => {
  console.log("luck", order.join(""), Math.random(), require("crypto").randomUUID(), performance.now());
  setInterval(() => {}, 3600e3);
});
