// SPDX-License-Identifier: Apache-2.0
/** With a socket that loses and alters packets. test/slow/steering/probes-icmp.test.ts uses real ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startPings } from "../../../../../src/steering/plugins/probe-icmp/run.ts";
import { target } from "../servers.ts";

const ping = (address: string, timeoutMs = 30_000) =>
  target(0, { kind: "icmp", timeoutMs }, address);

test("attempts share a socket while they wait, and only their own reply counts", async () => {
  const events: string[] = [];
  const queue: Uint8Array[] = [];
  const run = startPings(() => {
    events.push("open");
    return {
      send(address, request) {
        const reply = Uint8Array.from(request).fill(0, 0, 1);
        const stranger = reply.with(23, reply[23]! ^ 1);
        queue.push(
          request,
          stranger,
          new Uint8Array(0),
          ...(address === "127.0.0.1" ? [reply] : []),
        );
        return null;
      },
      receive: () => (queue.length === 0 ? null : { message: queue.shift()!, ageMs: 0 }),
      close: () => events.push("close"),
    };
  });
  const results = await Promise.all([run(ping("127.0.0.2", 30)), run(ping("127.0.0.1"))]);
  const reasons = results.map(({ reason }) => reason);
  assert.deepEqual(reasons, ["no answer within 30 ms", "echo reply"]);
  assert.deepEqual(events, ["open", "close"]);
});

test("without rights or descriptors the prober abstains", async () => {
  const refused = await startPings(() => "no rights")(ping("127.0.0.1"));
  assert.deepEqual([refused.abstained, refused.blocked, refused.reason], [true, true, "no rights"]);
  const error = Object.assign(new Error("EMFILE"), { code: "EMFILE" });
  const full = await startPings(() => error)(ping("127.0.0.1"));
  assert.deepEqual([full.abstained, full.blocked], [true, undefined]);
});
