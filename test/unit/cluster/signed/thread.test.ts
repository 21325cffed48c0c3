// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { encode } from "@msgpack/msgpack";
import type { Signed } from "../../../../src/cluster/follow/frames.ts";
import { openLine } from "../../../../src/cluster/signed/line.ts";
import { openFollowerPost, openMemberPost } from "../../../../src/cluster/signed/thread.ts";
import { makeSelfSigned } from "../../../../src/runtime/net/self-signed.ts";
import { createFolder } from "../../../support/control.ts";

const offersAfter = (sequence: number) => ({ kind: "zone-offers", after: { life: "", sequence } });

test("a follower takes the offers that a server has signed, and none that a relay has changed", async (t) => {
  const alive = setInterval(() => {}, 1000);
  const { write } = createFolder(t);
  const { certificate, key } = makeSelfSigned(["ns1"]);
  const files = {
    certificate: write("cert", certificate),
    key: write("key", key),
    ca: write("ca", certificate),
  };
  const asked: string[] = [];
  const statuses = new Map(
    Object.entries({ a: "signer", b: "receiver", c: "signer" }).map(([name, signing]) => [
      name,
      { report: { signing } },
    ]),
  );
  const member = openMemberPost(
    { name: "ns1", stateFolder: "/ns1", cluster: { files } as never },
    { statuses: () => statuses as never, ask: async (name) => asked.push(name) },
  );
  let change = (signed: Signed): Signed => signed;
  const ask = async (question: never) => change((await member.answer(question)) as Signed);
  const follower = openFollowerPost(
    { stateFolder: "/edge", cluster: { files, follow: [{ name: "ns1" }] } as never },
    () => ({ server: "relay", ask, close() {} }) as never,
  );
  const table = openLine<object, object>("/ns1", async () => ({ revision: 7 }));
  const edge = openLine<object, never>("/edge", async () => null);
  t.after(() => {
    clearInterval(alive);
    for (const one of [member, follower, table, edge]) one.close();
  });
  // Each end announces itself, which ends the questions of the other.
  await edge.ask({ kind: "turn" });

  assert.deepEqual(await edge.ask(offersAfter(0)), { revision: 7 });
  change = (signed) => ({ ...signed, payload: encode({ revision: 8 }) });
  await assert.rejects(edge.ask(offersAfter(1)), /the signature of ns1 is wrong/);

  const basis = { kind: "zone-basis", apex: "a." };
  for (const question of [basis, basis, { kind: "turn" }, basis]) await table.ask(question);
  assert.deepEqual(asked, ["a", "a", "c"]);
  statuses.clear();
  await assert.rejects(table.ask(basis), /no server with node.signing.secretFile/);
});
