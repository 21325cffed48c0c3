// SPDX-License-Identifier: Apache-2.0
/** Names with REFLECT records, and questions for them. */
import { EdnsOption } from "../../../src/dns/protocol/iana.ts";
import { type Message, readClientSubnet } from "../../../src/dns/protocol/message.ts";

/** A CNAME from one to the other leaves room in 512 octets for an A record, but not for a long TXT. */
const [FAR, FARTHER] = ["a", "b"].map((letter) => `${letter.repeat(52)}.`.repeat(4));

export const REFLECT_ZONE = [
  "$TTL 300",
  "@ SOA ns1 hostmaster 1 7200 1800 1209600 300",
  "@ NS ns1",
  "ns1 A 127.0.0.1",
  ...["client", "resolver", "subnet", "both"].map((mode) => `${mode} 10 REFLECT ${mode}`),
  "text 10 REFLECT both TXT",
  "*.any 10 REFLECT client A AAAA TXT",
  "alias CNAME client",
  `${FAR}c CNAME ${FARTHER}any`,
  "mixed 10 REFLECT client",
  "mixed AAAA 2001:db8::1",
  "mixed MX 10 mail.example.net.",
  "mixed TYPE65534 \\# 1 00",
  "high TYPE65534 \\# 1 00",
  "twice REFLECT client",
  "twice REFLECT resolver",
  "short TYPE65453 \\# 1 01",
  "long TYPE65453 \\# 3 010300",
  "no-mode TYPE65453 \\# 2 0503",
  "no-types TYPE65453 \\# 2 010b",
].join("\n");

export const FAR_NAME = `${FAR}c`;
export const IDLE_NAMES = ["high", "twice", "short", "long", "no-mode", "no-types", "any"];

/** Null without a client subnet. */
export function readScope({ edns }: Message): number | null {
  const option = edns?.options.find(({ code }) => code === EdnsOption.ECS);
  return option === undefined ? null : readClientSubnet(option.data)!.scope;
}
