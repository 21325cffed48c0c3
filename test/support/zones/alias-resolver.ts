// SPDX-License-Identifier: Apache-2.0
/** A resolver on loopback whose answers a test sets. */
import { createSocket } from "node:dgram";
import type { TestContext } from "node:test";
import { composeMessage } from "../../../src/dns/protocol/compose.ts";
import { EdnsOption, Rcode } from "../../../src/dns/protocol/iana.ts";
import { nameToText } from "../../../src/dns/protocol/names.ts";
import { parse } from "../daemon-client.ts";
import { record } from "../steering/hosts.ts";

export interface AliasResolver {
  /** For `node.resolvers`. */
  readonly address: string;
  /** By name, or by name and subnet: addresses with the TTL 60, or an RCODE. Others get SERVFAIL. */
  readonly names: Map<string, readonly string[] | number>;
  /** Keys like those of `names`, of all questions so far. */
  readonly asked: Set<string>;
}

export async function startAliasResolver(
  t: TestContext,
  given: Readonly<Record<string, readonly string[] | number>>,
): Promise<AliasResolver> {
  const names = new Map(Object.entries(given));
  const asked = new Set<string>();
  const socket = createSocket("udp4");
  socket.on("message", (octets, from) => {
    const query = parse(octets);
    const { name: wire, type } = query.questions[0]!;
    const name = nameToText(wire).toLowerCase();
    const subnet = query.edns?.options.find(({ code }) => code === EdnsOption.ECS);
    const key = subnet ? `${name} ${subnet.data.subarray(4).join(".")}.0/24` : name;
    asked.add(key);
    const found = names.get(key) ?? names.get(name) ?? Rcode.SERVFAIL;
    const all = typeof found === "number" ? [] : found.map((one) => record(name, one));
    const options = subnet
      ? [{ ...subnet, data: subnet.data.with(3, names.has(key) ? 24 : 0) }]
      : [];
    const reply = composeMessage({
      ...query,
      qr: true,
      ra: true,
      rcode: typeof found === "number" ? found : Rcode.NOERROR,
      answers: all.filter((one) => one.type === type),
      edns: query.edns && { ...query.edns, options },
    });
    socket.send(reply, from.port, from.address);
  });
  await new Promise<void>((resolve) => socket.bind(0, "127.0.0.1", resolve));
  t.after(() => socket.close());
  return { address: `127.0.0.1:${socket.address().port}`, names, asked };
}
