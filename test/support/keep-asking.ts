// SPDX-License-Identifier: Apache-2.0
/** Steady queries to one server, for tests of rates. */
import { createSocket } from "node:dgram";
import type { TestContext } from "node:test";
import { composeQuery } from "../../src/dns/protocol/compose.ts";

/** About fifty a second, until the test ends. */
export function keepAsking(t: TestContext, port: number, name: string): void {
  const socket = createSocket("udp4").on("error", () => {});
  const query = composeQuery({ id: 1, name, type: 1 });
  const timer = setInterval(() => socket.send(query, port, "127.0.0.1"), 20);
  t.after(() => {
    clearInterval(timer);
    socket.close();
  });
}
