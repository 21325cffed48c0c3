// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { createSampler } from "../../../../src/features/compare/sampler.ts";
import { createSide, NoAnswerError } from "../../../../src/features/compare/side.ts";
import { freePort } from "../../../support/ports.ts";

/** Its server returns each query as the reply, with the changes of `edit`, unless that gives false. */
async function startSide(t: TestContext, edit: (reply: Buffer) => boolean) {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  t.after(() => socket.close());
  await once(socket, "listening");
  socket.on("message", (query, { port, address }) => {
    query[2] = 0x84;
    if (edit(query)) socket.send(query, port, address);
  });
  return createSide({ host: "127.0.0.1", port: socket.address().port }, 100_000);
}

test("a server that fails for a moment is asked again, and is not given up", async (t) => {
  const seen = new Set<string>();
  const side = await startSide(t, (reply) => {
    // Truncated at the first try, and nothing listens for TCP.
    const question = reply.toString("hex", 4);
    if (seen.size > 0 && !seen.has(question)) reply[2] = 0x86;
    seen.add(question);
    return true;
  });
  const ask = async (i: number) =>
    (await side.prepare(`n${i}.test.`, Type.A)("192.0.2.0/24")).status;
  assert.equal(await ask(0), "NODATA");
  const all = await Promise.all(Array.from({ length: 30 }, (_, i) => ask(i + 1)));
  assert.deepEqual([...new Set(all)], ["NODATA"]);
});

test("each client gets its own reply and scope, also after a lost one", async (t) => {
  let count = 0;
  const side = await startSide(t, (reply) => {
    const third = reply.at(-1)!;
    reply[3] = third % 2 === 0 ? 0 : 3;
    reply[reply.length - 4] = third % 25;
    count += 1;
    return count !== 7;
  });

  const ask = side.prepare("a.test.", Type.A);
  const thirds = Array.from({ length: 100 }, (_, i) => i);
  const answers = await Promise.all(thirds.map((third) => ask(`11.0.${third}.0/24`)));
  assert.deepEqual(
    answers.map(({ status, scope }) => [status, scope]),
    thirds.map((third) => [third % 2 === 0 ? "NODATA" : "NXDOMAIN", third % 25]),
  );
});

test("when one server is given up, the other is not asked either", async () => {
  const address = { host: "127.0.0.1", port: await freePort() };
  const [old, next] = [createSide(address, 10_000), createSide(address, 10_000)];
  while (!old.isGivenUp()) await assert.rejects(old.prepare("a.test.", Type.A)("192.0.2.0/24"));

  const question = { name: "a.test.", type: Type.A, count: 1, clients: () => [] };
  const sampler = createSampler({ old, new: next }, question, () => {});
  const clients = { part: 1, region: "", subnet: () => "192.0.2.0/24" };
  await assert.rejects(sampler.sweep([clients]), NoAnswerError);
  assert.equal(next.counts.queries, 0);
});
