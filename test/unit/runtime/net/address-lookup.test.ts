// SPDX-License-Identifier: Apache-2.0
/** The cache of resolved names, against a resolver on loopback. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { test } from "node:test";
import { composeMessage } from "../../../../src/dns/protocol/compose.ts";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { nameToText } from "../../../../src/dns/protocol/names.ts";
import { createAddressLookup } from "../../../../src/runtime/net/address-lookup.ts";
import { parse } from "../../../support/daemon-client.ts";
import { recordOf } from "../../../support/zones/transfers.ts";

test("a name is queried once within its TTL, and each of many names gets its turn", async (t) => {
  let last = 1;
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  t.after(() => socket.close());
  socket.on("message", (octets, from) => {
    const request = parse(new Uint8Array(octets));
    const { name, type } = request.questions[0]!;
    const data = type === Type.A ? `A 127.0.0.${last}` : "AAAA ::1";
    const answers = [recordOf(`${nameToText(name)} 60 ${data}`)];
    socket.send(
      composeMessage({ ...request, qr: true, answers, edns: null }),
      from.port,
      from.address,
    );
  });
  await once(socket, "listening");
  let now = 0;
  const lookup = createAddressLookup(() => now);
  const of = (name: string) => lookup.addressesOf(name, [`127.0.0.1:${socket.address().port}`]);
  assert.deepEqual(await of("ns.test."), ["127.0.0.1", "::1"]);
  last = 2;
  now = 59_000;
  assert.deepEqual(await of("ns.test."), ["127.0.0.1", "::1"]);
  now = 61_000;
  assert.deepEqual(await of("ns.test."), ["127.0.0.2", "::1"]);
  const all = await Promise.all(Array.from({ length: 70 }, (_, i) => of(`ns${i}.test.`)));
  assert.ok(all.every((hosts) => hosts.length === 2));
});
