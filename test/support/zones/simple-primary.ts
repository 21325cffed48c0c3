// SPDX-License-Identifier: Apache-2.0
/** A primary on loopback whose version and manners a test sets. It has every zone that it is asked for. */
import { type AddressInfo, createServer, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { Type, typeText } from "../../../src/dns/protocol/iana.ts";
import { nameToText } from "../../../src/dns/protocol/names.ts";
import { framed, parse } from "../daemon-client.ts";
import { recordOf, transferMessage } from "./transfers.ts";

export interface SimplePrimary {
  readonly port: number;
  /** As `AXFR a.example.`. */
  readonly asked: string[];
  serial: number;
  /** Refresh, retry and expire of the SOA. */
  times: string;
  /** Records beside SOA and NS, with `@` for the apex at the end of their owners. */
  lines: (apex: string) => readonly string[];
  /** What it does with a query for a zone. An IXFR is answered with the whole zone. */
  manner: (apex: string) => "answers" | "silent" | "closes" | "omits the end" | "stalls";
}

export async function startSimplePrimary(
  t: TestContext,
  given: Partial<SimplePrimary> = {},
  host = "127.0.0.1",
): Promise<SimplePrimary> {
  const sockets = new Set<Socket>();
  const listener = createServer((socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    socket.on("error", () => {});
    socket.on("data", (octets: Buffer) => answer(primary, socket, octets));
  });
  await new Promise<void>((resolve) => listener.listen(0, host, resolve));
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    listener.close();
  });
  const primary: SimplePrimary = {
    port: (listener.address() as AddressInfo).port,
    asked: [],
    serial: 10,
    times: "3600 600 86400",
    lines: () => [`www.@ 60 A 198.51.100.${primary.serial}`],
    manner: () => "answers",
    ...given,
  };
  return primary;
}

function answer(primary: SimplePrimary, socket: Socket, octets: Buffer): void {
  const { id, questions } = parse(new Uint8Array(octets.subarray(2)));
  const { name, type } = questions[0]!;
  const apex = nameToText(name);
  primary.asked.push(`${typeText(type)} ${apex}`);
  const manner = primary.manner(apex);
  if (manner === "closes") socket.destroy();
  if (manner === "closes" || manner === "silent") return;
  const soa = `@ 60 SOA ns.invalid. host.invalid. ${primary.serial} ${primary.times} 60`;
  const lines =
    type === Type.SOA ? [soa] : [soa, "@ 60 NS ns.invalid.", ...primary.lines(apex), soa];
  const records = lines.map((line) => recordOf(line.replace("@", apex)));
  const isStalled = manner === "stalls" && type !== Type.SOA;
  if (manner === "omits the end" || isStalled) records.pop();
  for (let at = 0; at < records.length; at += 100) {
    socket.write(framed(transferMessage(type, records.slice(at, at + 100), { id, questions })));
  }
  if (manner === "omits the end") socket.end();
}
