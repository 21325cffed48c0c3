// SPDX-License-Identifier: Apache-2.0
/** A primary of example.org on loopback that answers IXFR with the steps that it is given. */
import { type AddressInfo, createServer, type Socket } from "node:net";
import { Class, Opcode, Type, typeText } from "../../../src/dns/protocol/iana.ts";
import type { Message, ResourceRecord } from "../../../src/dns/protocol/message.ts";
import { soaSerial } from "../../../src/dns/zone/serial.ts";
import type { TransferStep } from "../../../src/serving/transfer/receive.ts";
import { askUdp, framed, parse } from "../daemon-client.ts";
import { transferMessage } from "./transfers.ts";

export interface StepPrimary {
  readonly port: number;
  /** The types of all queries. */
  readonly asked: string[];
  /** What AXFR sends, the SOA first. */
  whole: () => readonly ResourceRecord[];
  readonly steps: TransferStep[];
  /** It closes each connection without an answer. */
  isDown: boolean;
  /** Sends a NOTIFY to this port of loopback. */
  notify(port: number): Promise<unknown>;
  close(): void;
}

const MESSAGE_RECORDS = 200;

/** Starts a mock primary that answers transfers with the zone and IXFR steps that the test sets. */
export async function startStepPrimary(first: readonly ResourceRecord[]): Promise<StepPrimary> {
  const sockets = new Set<Socket>();
  const listener = createServer((socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    socket.on("error", () => {});
    socket.on("data", (octets: Buffer) => {
      if (primary.isDown) return void socket.destroy();
      const query = parse(new Uint8Array(octets.subarray(2)));
      const { id, questions } = query;
      const records = answerTo(primary, first[0]!, query);
      for (let at = 0; at < records.length; at += MESSAGE_RECORDS) {
        const own = records.slice(at, at + MESSAGE_RECORDS);
        socket.write(framed(transferMessage(questions[0]!.type, own, { id, questions })));
      }
    });
  });
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  const primary: StepPrimary = {
    port: (listener.address() as AddressInfo).port,
    asked: [],
    whole: () => first,
    steps: [],
    isDown: false,
    notify: (port) =>
      askUdp(
        { host: "127.0.0.1", port },
        { name: "example.org.", type: "SOA", opcode: Opcode.NOTIFY },
      ),
    close() {
      for (const socket of sockets) socket.destroy();
      listener.close();
    },
  };
  return primary;
}

function answerTo(
  { asked, steps, whole }: StepPrimary,
  firstSoa: ResourceRecord,
  { questions, authorities }: Message,
): readonly ResourceRecord[] {
  const { type } = questions[0]!;
  asked.push(typeText(type));
  const soa = { ...(steps.at(-1)?.to ?? firstSoa), class: Class.IN };
  const have = type === Type.IXFR ? soaSerial(authorities[0]!.rdata) : null;
  if (type === Type.SOA || have === soaSerial(soa.rdata)) return [soa];
  const at = steps.findIndex(({ from }) => soaSerial(from.rdata) === have);
  if (at < 0) return [...whole(), soa];
  const records = steps
    .slice(at)
    .flatMap((one) => [one.from, ...one.removed, one.to, ...one.added]);
  return [soa, ...records.map((one) => ({ ...one, class: Class.IN })), soa];
}
