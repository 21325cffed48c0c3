// SPDX-License-Identifier: Apache-2.0
/** NOTIFY to the NS records, from a real server to sockets on loopback addresses. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { composeMessage } from "../../../../../src/dns/protocol/compose.ts";
import { Opcode, Type } from "../../../../../src/dns/protocol/iana.ts";
import type { Message } from "../../../../../src/dns/protocol/message.ts";
import { nameToText } from "../../../../../src/dns/protocol/names.ts";
import { createSite, startTestDaemon, until } from "../../../../support/daemon.ts";
import { parse } from "../../../../support/daemon-client.ts";
import { freePort } from "../../../../support/ports.ts";
import { recordOf } from "../../../../support/zones/transfers.ts";

/** `answer` gives the records of a reply; null for silence. */
async function listen(
  t: TestContext,
  [host, port]: readonly [string, number],
  answer: (request: Message, from: string) => readonly string[] | null,
): Promise<number> {
  const socket = createSocket("udp4").bind(port, host);
  t.after(() => socket.close());
  socket.on("message", (octets, from) => {
    const request = parse(new Uint8Array(octets));
    const answers = answer(request, from.address)?.map(recordOf);
    if (answers === undefined) return;
    const reply = composeMessage({ ...request, qr: true, answers, additionals: [], edns: null });
    socket.send(reply, from.port, from.address);
  });
  await once(socket, "listening");
  return socket.address().port;
}

const ZONE = `$TTL 60
@ SOA Primary hostmaster 1 7200 1800 1209600 60
${["primary", "self", "own", "twin", "signed", "listed", "x.wild", "none", "ns.sub"]
  .concat("silent.test.", "far.test.")
  .map((name) => `@ NS ${name}`)
  .join("\n")}
self A 127.0.0.1
primary A 127.0.0.2
own A 127.0.0.3
twin A 127.0.0.3
signed A 127.0.0.4
listed A 127.0.0.5
*.wild A 127.0.0.6
sub NS far.test.
`;

test("each server of the NS records gets a NOTIFY, except the primary and this one", async (t) => {
  const port = await freePort();
  const got: string[] = [];
  for (const last of [2, 3, 4, 5, 6, 7, 8]) {
    await listen(t, [`127.0.0.${last}`, port], ({ opcode, additionals }, from) => {
      assert.equal(opcode, Opcode.NOTIFY);
      got.push(`${last} from ${from}${additionals.length > 0 ? " signed" : ""}`);
      return [];
    });
  }
  const asked = new Set<string>();
  const resolver = await listen(t, ["127.0.0.1", 0], ({ questions: [question] }) => {
    const name = nameToText(question!.name).toLowerCase();
    asked.add(name);
    if (name === "silent.test.") return null;
    return question!.type === Type.A
      ? [`${name} 60 A 127.0.0.${name === "far.test." ? 7 : 8}`]
      : [];
  });
  const notifyNs = { port, sources: ["127.0.0.9"], resolvers: [`127.0.0.1:${resolver}`] };
  const site = createSite(t, {
    node: { listen: [`127.0.0.1:${port}`] },
    keys: { k: { secret: Buffer.alloc(32).toString("base64") } },
    remotes: {
      signed: { addresses: [`127.0.0.4:${port}`], key: "k" },
      listed: { addresses: [`127.0.0.5:${port}`], source: "127.0.0.10" },
    },
    zones: { "example.org": { file: "zone", notify: ["listed"], notifyNs } },
  });
  site.write("zone", ZONE);
  const { metrics } = await startTestDaemon(site);
  const wanted = ["3", "4", "5", "6", "7", "8"].map((last) => {
    return `${last} from 127.0.0.${last === "5" ? 10 : 9}${last === "4" ? " signed" : ""}`;
  });
  await until("all are notified", () => wanted.every((one) => got.includes(one)));
  assert.deepEqual([...new Set(got)].sort(), wanted);
  assert.deepEqual([...asked].sort(), ["far.test.", "ns.sub.example.org.", "silent.test."]);
  assert.equal((await metrics()).get("azimuth_slow_total"), 0, "it has not notified itself");
});
