// SPDX-License-Identifier: Apache-2.0
/** Zones that are not as they should be, but that other servers serve. */
import assert from "node:assert/strict";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { composeMessage } from "../../../src/dns/protocol/compose.ts";
import { Type } from "../../../src/dns/protocol/iana.ts";
import {
  createSite,
  startProcess,
  startTestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask, askUdp, framed, parse, rdataOf } from "../../support/daemon-client.ts";
import { recordOf, soaLine } from "../../support/zones/transfers.ts";

/** Type, octets, and what is odd about them. */
const KEPT: readonly (readonly [string, string, string])[] = [
  ["APL", "0003080101", "an unknown family"],
  ["LOC", "01120000800000008000000080000000", "another version"],
  ["AMTRELAY", "0a0461", "an unknown kind of relay"],
  ["HTTPS", "000100ffff000161", "the reserved key"],
  ["HTTPS", "0001000008000161", "a flag with a value"],
  ["HTTPS", "00010000050000", "a parameter without its value"],
  ["HTTPS", "00010000020000", "no-default-alpn alone"],
  ["CAA", "000061", "an empty tag"],
  ["TLSA", "030101", "no data"],
];
const LEFT_OUT: readonly (readonly [string, string])[] = [
  ["A", "c00002"],
  ["HTTPS", "00010000040000"],
  ["MX", "000a0001"],
];

test("records of unknown form are served unchanged, or reported and left out", async (t) => {
  const odd = [
    // In front, since the log has the first warnings of a zone only.
    ...LEFT_OUT.map(([type, octets], i) => `l${i} 60 ${type} ${octets}`),
    ...KEPT.map(([type, octets], i) => `k${i} 60 ${type} ${octets}`),
  ].map((line) => line.replace(/\w+$/, (octets) => `\\# ${octets.length / 2} ${octets}`));
  const listener = createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (octets: Buffer) => {
      const query = parse(new Uint8Array(octets.subarray(2)));
      const soa = recordOf(soaLine(5));
      const rest = ["@ 60 NS ns", "ns 60 A 192.0.2.1", "a 60 MX 5 ns.example.org.", ...odd];
      const answers = [soa, ...rest.map(recordOf), soa];
      socket.write(
        framed(composeMessage({ ...query, qr: true, aa: true, answers, authorities: [] })),
      );
    });
  });
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  t.after(() => listener.close());
  const { port } = listener.address() as AddressInfo;
  const site = createSite(t, {
    node: { log: { level: "info" } },
    remotes: { p: { addresses: [`127.0.0.1:${port}`] } },
    zones: { "example.org": { primaries: ["p"] } },
  });
  const server = await startProcess(site);
  await until("it is served", async () => (await ask(server.v4, "ns.example.org.")).length === 1);
  for (const [i, [type, octets, what]] of KEPT.entries()) {
    const { message } = await askUdp(server.v4, { name: `k${i}.example.org.`, type });
    const got = message.answers.map(({ rdata }) => Buffer.from(rdata).toString("hex"));
    assert.deepEqual(got, [octets], `${type}: ${what}`);
  }
  for (const [i, [type]] of LEFT_OUT.entries()) {
    const { message } = await askUdp(server.v4, { name: `l${i}.example.org.`, type });
    assert.deepEqual(message.answers, [], type);
    const named = new RegExp(`l${i}\\.example\\.org\\. ${type} `);
    await until(`the log names it: ${named}`, () => named.test(server.stderr()));
  }
  const { message } = await askUdp(server.v4, { name: "a.example.org.", type: "MX" });
  assert.equal(message.answers[0]!.type, Type.MX);
});

test("a zone without NS records and with unusual HTTPS records is served", async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "example.org.zone" } } });
  const odd = ["k HTTPS 1 . key65535=a", "n HTTPS 1 . no-default-alpn"];
  site.write("example.org.zone", zoneText(1, ...odd).replace(/^@ NS.*$/m, ""));
  const { v4 } = await startTestDaemon(site);
  const answer = async (name: string, type: string): Promise<readonly unknown[]> => {
    const { message } = await askUdp(v4, { name, type });
    const { rcode, answers, authorities } = message;
    return [rcode, rdataOf(answers), authorities.map((one) => one.type)];
  };
  assert.deepEqual(await answer("ns1.example.org.", "A"), [0, ["127.0.0.1"], []]);
  assert.deepEqual(await answer("k.example.org.", "HTTPS"), [0, ['1 . key65535="a"'], []]);
  assert.deepEqual(await answer("n.example.org.", "HTTPS"), [0, ["1 . no-default-alpn"], []]);
  assert.deepEqual(await answer("example.org.", "NS"), [0, [], [Type.SOA]]);
  assert.deepEqual(await answer("x.example.org.", "A"), [3, [], [Type.SOA]]);
});
