// SPDX-License-Identifier: Apache-2.0
/**
 * Answers with many names are never larger than the smallest that NSD, Knot, BIND and PowerDNS give,
 * where these say the same records.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { isMessage, readMessage } from "../../src/dns/protocol/message.ts";
import { withServers } from "../support/differential/servers.ts";
import { nativeForTests } from "../support/native.ts";
import { PEER_KINDS } from "../support/peers/peer-configs.ts";
import { findDaemon } from "../support/peers/peers.ts";

const missing = PEER_KINDS.filter((kind) => findDaemon(kind.daemon) === null);
const skip =
  missing.length > 0 &&
  `needs ${missing.map((kind) => kind.daemon).join(", ")} (scripts/install-peers.sh)`;

const HEAD = "$TTL 300\n@ SOA ns1 h 1 7200 1800 259200 120\n@ NS ns1\nns1 A 192.0.2.53\n";
const lines = (count: number, line: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => `${line(i + 1)}\n`).join("");

const zones = [
  {
    apex: "registry.example.",
    text: `${HEAD}${lines(6, (i) => {
      const host = `ns${i}.registry-services.sub`;
      return `sub NS ${host}\n${host} A 192.0.2.${i}\n${host} AAAA 2001:db8::${i}`;
    })}`,
    owners: [],
  },
  {
    apex: "mail.example.",
    text: `${HEAD}${lines(12, (i) => `@ MX ${i} mx${i}.eu-west.mail-provider.test.`)}`,
    owners: [],
  },
  {
    apex: "voice.example.",
    text: `${HEAD}${lines(6, (i) => `_sip._udp SRV ${i} 1 5060 sip${i}.eu\nsip${i}.eu A 192.0.2.${i}`)}`,
    owners: [],
  },
  {
    apex: "many.example.",
    text: `${HEAD}${lines(13, (i) => {
      const host = `${"abcdefghijklm"[i - 1]}.servers.other`;
      return `cut NS ${host}\n${host} A 192.0.2.${i}\n${host} AAAA 2001:db8::${i}`;
    })}`,
    owners: [],
  },
];

const questions = [
  { name: "www.sub.registry.example.", type: "A" },
  { name: "mail.example.", type: "MX" },
  { name: "_sip._udp.voice.example.", type: "SRV" },
  { name: "nowhere.mail.example.", type: "A" },
  // Glue of thirteen servers needs EDNS everywhere.
  { name: "www.cut.many.example.", type: "A", large: true },
] as const;

const LARGE = { edns: { udpSize: 1232 } };

test("answers are no larger than the smallest of NSD, Knot, BIND and PowerDNS", {
  skip,
}, async (t) => {
  const { addon } = nativeForTests();
  const input = { seed: 1, zones, addon };
  await withServers(
    input,
    () => undefined,
    async ({ peers, own }) => {
      for (const question of questions) {
        for (const edns of "large" in question ? [LARGE] : [{}, LARGE]) {
          const query = composeQuery({ name: question.name, type: question.type, ...edns });
          const ours = own(query).octets!;
          const recordsOf = (octets: Uint8Array): number => {
            const message = readMessage(octets);
            assert.ok(isMessage(message));
            return message.answers.length + message.authorities.length + message.additionals.length;
          };
          const theirs: [string, number, number][] = [];
          for (const peer of peers) {
            const reply = await peer.ask(query);
            assert.ok(reply !== null, peer.name);
            theirs.push([peer.name, reply.length, recordsOf(reply)]);
          }
          const least = Math.min(
            ...theirs.flatMap(([, size, count]) => (count >= recordsOf(ours) ? [size] : [])),
          );
          const text = `${question.name} ${question.type}: ${ours.length} (${recordsOf(ours)}), ${theirs.join(" ")}`;
          t.diagnostic(text);
          assert.ok(ours.length <= least, text);
          assert.equal(ours[2]! & 2, 0, `${text}: cut off`);
        }
      }
    },
  );
});
