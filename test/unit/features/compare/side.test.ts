// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { test } from "node:test";
import { Type } from "../../../../src/dns/iana.ts";
import { createJudge } from "../../../../src/features/compare/judge.ts";
import { createSide } from "../../../../src/features/compare/side.ts";
import { freePort } from "../../../support/ports.ts";

test("a server that fails for a moment is asked again, and is not given up", async (t) => {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  t.after(() => socket.close());
  await once(socket, "listening");
  const seen = new Set<string>();
  socket.on("message", (query, { port, address }) => {
    // Truncated at the first try, and nothing listens for TCP.
    const isCut = seen.size > 0 && !seen.has(query.toString("hex"));
    seen.add(query.toString("hex"));
    query[2] = isCut ? 0x86 : 0x84;
    socket.send(query, port, address);
  });
  const side = createSide({ host: "127.0.0.1", port: socket.address().port }, 10_000);
  const ask = async (i: number) => (await side.ask(`n${i}.test.`, Type.A, "192.0.2.0/24")).status;
  assert.equal(await ask(0), "NODATA");
  const all = await Promise.all(Array.from({ length: 30 }, (_, i) => ask(i + 1)));
  assert.deepEqual([...new Set(all)], ["NODATA"]);
});

test("when one server is given up, the other is not asked either", async () => {
  const address = { host: "127.0.0.1", port: await freePort() };
  const [old, next] = [createSide(address, 10_000), createSide(address, 10_000)];
  while (!old.isGivenUp()) await assert.rejects(old.ask("a.test.", Type.A, "192.0.2.0/24"));
  const judge = createJudge({ old, new: next, plans: null, isOwn: false });
  const [outcome] = await judge({ name: "a.test.", type: Type.A, count: 1, clients: () => [] });
  assert.deepEqual([outcome!.cause, next.counts.queries], ["silent", 0]);
});
