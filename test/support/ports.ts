// SPDX-License-Identifier: Apache-2.0
/**
 * Ports of 127.0.0.1 for servers of tests and benches. They are drawn below the range that the
 * system gives to clients: there, a number that is free for UDP may become the end of somebody's
 * connection before TCP of the same number is bound.
 */
import { createSocket } from "node:dgram";
import { createServer } from "node:net";

const PORT_MIN = 10_000;
/** They end below the ports of the samples in test/released. */
const PORT_COUNT = 19_000;

function drawPort(): number {
  return PORT_MIN + Math.floor(Math.random() * PORT_COUNT);
}

/** A free port, for UDP and for TCP, that no other test of this machine gets while this one runs. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = drawPort();
    if (await reservePort(port)) return port;
  }
}

/** The same for a given port; false if it is taken. */
export async function reservePort(port: number): Promise<boolean> {
  return (await udpIsFree(port)) && (await tcpIsFree(port)) && (await claim(port));
}

/**
 * Between the draw and the start of the server that gets the port, another process may draw the same.
 * A name in the abstract namespace of Linux belongs to one process, and is free when that ends.
 */
function claim(port: number): Promise<boolean> {
  if (process.platform !== "linux") return Promise.resolve(true);
  const server = createServer().unref();
  return new Promise((resolve) => {
    server.once("error", () => resolve(false));
    server.listen(`\0azimuth-test-port-${port}`, () => resolve(true));
  });
}

function udpIsFree(port: number): Promise<boolean> {
  const socket = createSocket("udp4");
  return new Promise((resolve) => {
    socket.once("error", () => socket.close(() => resolve(false)));
    socket.bind({ port, address: "127.0.0.1", exclusive: true }, () =>
      socket.close(() => resolve(true)),
    );
  });
}

function tcpIsFree(port: number): Promise<boolean> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", () => resolve(false));
    server.listen({ port, host: "127.0.0.1", exclusive: true }, () =>
      server.close(() => resolve(true)),
    );
  });
}
