// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { type TestContext, test } from "node:test";
import {
  createSelfTest,
  findTestTargets,
  summarizeTestAnswers,
} from "../../../../src/features/anycast/self-test.ts";
import { parseListen } from "../../../../src/state/config/listen.ts";

const listen = (...texts: readonly string[]) =>
  texts.flatMap((text) => parseListen(text) as Exclude<ReturnType<typeof parseListen>, string>);

test("anycast addresses on this machine are tested, and the others are reported as missing", async () => {
  const prefixes = ["198.51.100.0/24", "2001:db8:53::/48"];
  const own = { host: "198.51.100.53", port: 53 };
  const of = (texts: readonly string[], listed: readonly string[]) =>
    findTestTargets(listen(...texts), prefixes, listed, async (_, isListed) => isListed);
  const v4 = ["127.0.0.1", "198.51.100.53", "192.0.2.1"];
  assert.deepEqual(await of(["*:53"], [...v4, "2001:db8:53::1"]), {
    present: [own, { host: "2001:db8:53::1", port: 53 }],
    missing: [],
  });
  assert.deepEqual(await of(["*:53"], v4), {
    present: [own],
    missing: ["this machine has no address in 2001:db8:53::/48"],
  });
  assert.deepEqual(await of(["198.51.100.53:53", "192.0.2.1:53", "[2001:db8:53::53]:53"], v4), {
    present: [own],
    missing: ["this machine does not have the address 2001:db8:53::53"],
  });
});

test("an address that only a local route provides is an address of this machine", async () => {
  // No interface has it; the route of 127.0.0.0/8 is of type `local`.
  assert.deepEqual(await findTestTargets(listen("127.0.53.53:53"), ["127.0.53.0/24"]), {
    present: [{ host: "127.0.53.53", port: 53 }],
    missing: [],
  });
});

test("no reply on any address means dead, and any other failure means faulty", () => {
  const none = "no answer";
  assert.equal(summarizeTestAnswers([null, null], [null]).kind, "sound");
  assert.equal(summarizeTestAnswers([none, none], [null]).kind, "dead");
  assert.equal(summarizeTestAnswers([none, null], [null]).reason, "no answer to 1 of 2 queries");
  assert.equal(
    summarizeTestAnswers([null, "REFUSED for a. SOA"], [none]).reason,
    "REFUSED for a. SOA",
  );
  assert.equal(summarizeTestAnswers([null, null], [none]).reason, "no answer over TCP");
});

/** Echoes queries with these bits in the header, and no answer. */
async function responder(t: TestContext, flags: number, rcode: number): Promise<number> {
  const socket = createSocket("udp4");
  socket.on("message", (query, { address, port }) => {
    query[2]! |= flags;
    query[3]! |= rcode;
    socket.send(query, port, address);
  });
  await new Promise<void>((done) => socket.bind(0, "127.0.0.1", done));
  t.after(() => socket.close());
  return socket.address().port;
}

test("only an authoritative answer with a record passes the self-test", async (t) => {
  const ask = (port: number) =>
    createSelfTest(1)({ present: [{ host: "127.0.0.1", port }], missing: [] }, "example.org.");
  const refused = await ask(await responder(t, 0x80, 5));
  assert.equal(refused.reason, "REFUSED for example.org. SOA");
  const empty = await ask(await responder(t, 0x84, 0));
  assert.equal(empty.reason, "no SOA for example.org.");
});

test("an address without any answer is not hidden by another one that answers", async (t) => {
  const port = await responder(t, 0x82, 0);
  const [answering, silent] = [
    { host: "127.0.0.1", port },
    { host: "127.0.0.2", port },
  ];
  const ask = createSelfTest(1);
  assert.deepEqual(await ask({ present: [answering, silent], missing: [] }, "."), {
    kind: "partial",
    reason: "the server does not answer at 127.0.0.2",
  });
  assert.equal((await ask({ present: [answering], missing: ["gone"] }, ".")).kind, "partial");
  assert.equal((await ask({ present: [], missing: ["gone"] }, ".")).kind, "dead");
});
