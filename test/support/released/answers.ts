// SPDX-License-Identifier: Apache-2.0
/** Checks what the server of a sample answers. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { recordToText } from "../../../src/dns/protocol/text.ts";
import { untilPasses } from "../daemon.ts";
import { ask, askUdp, frame, openStream } from "../daemon-client.ts";
import { askSigned, keysOf, keyTag, validate } from "../dnssec/validate.ts";
import type { Server } from "./server.ts";

/** Of the samples up to 0.3.0. */
export const EDIT_KEY = {
  name: nameFromText("edit.")!,
  algorithm: "hmac-sha256",
  secret: new TextEncoder().encode("stored-state-test-key-0001"),
} as const;

/**
 * Each line has the arguments of dig, the status, and the sorted records. `*` is any text:
 * `www.example.org A +subnet=10.1.0.0/24 -b 127.0.0.2 = NOERROR * A 192.0.2.1, 60 A 192.0.2.2`
 */
export async function assertAnswers(server: Server, ...texts: readonly string[]): Promise<void> {
  const lines = texts.flatMap((text) => text.split("\n")).map((line) => line.trim());
  const wrong: string[] = [];
  for (const line of lines.filter((line) => /^[^#]/.test(line))) {
    const [question, expected] = line.split(" = ");
    const answer = await describeAnswer(server, question!);
    const pattern = expected!.split("*").map(RegExp.escape).join("[^,]*");
    if (!RegExp(`^${pattern}$`).test(answer)) wrong.push(`${line}, but got ${answer}`);
  }
  assert.deepEqual(wrong, []);
}

export function untilAnswers(server: Server, ...texts: readonly string[]): Promise<void> {
  return untilPasses("the answers are served", () => assertAnswers(server, ...texts));
}

/** Checks the saved table first, and then the one that the present program compiles. */
export async function startWithAnswers(server: Server, ...texts: readonly string[]): Promise<void> {
  await assertAnswers(await server.start(), ...texts);
  await assertAnswers(await server.untilLive(), ...texts);
}

async function describeAnswer({ dns }: Server, question: string): Promise<string> {
  const [name, type] = question.split(" ");
  const ecs = /\+subnet=(\S+)/.exec(question)?.[1];
  const from = /-b (\S+)/.exec(question)?.[1];
  const query = { name, type, ...(ecs && { ecs }) };
  const { rcode, answers } = from
    ? await askFrom(dns, query, from)
    : (await askUdp(dns, query)).message;

  const status = Object.keys(Rcode).find((key) => Rcode[key] === rcode);
  const records = answers.map((record) => {
    const [, ttl, , ...rest] = recordToText(record).split(/\s+/);
    return [ttl, ...rest].join(" ");
  });
  return `${status} ${records.sort().join(", ")}`.trim();
}

async function askFrom(dns, query, from: string) {
  const stream = await openStream(dns, from);
  stream.socket.write(frame(query));
  const [reply] = await stream.got(1);
  stream.socket.destroy();
  return reply!;
}

export async function readSerial({ dns }: Server, zone: string): Promise<number> {
  const [soa] = await ask(dns, zone, "SOA");
  return Number(soa!.split(" ")[2]);
}

/** The records of a transfer, each as its words; none if it is refused. */
export function transferZone({ dns }: Server, question: string): string[][] {
  const words = [`@${dns.host}`, "-p", `${dns.port}`, "+noall", "+answer", ...question.split(" ")];
  const lines = execFileSync("dig", words, { encoding: "utf8" }).match(/^[^;\n].*/gm) ?? [];
  return lines.map((line) => line.split(/\s+/));
}

/** The names that the IXFR of example.org removes since serial 10. */
export function listRemovedNames(server: Server): string[] {
  const records = transferZone(server, "example.org IXFR=10");
  assert.equal(records[1]![6], "10", "differences, and not the whole zone");

  // After the first SOA, each one switches between removed and added records (RFC 1995 §4).
  let soas = 0;
  const removed = records.filter(([, , , type]) => {
    if (type === "SOA") soas += 1;
    return type !== "SOA" && soas % 2 === 0;
  });
  return removed.map(([owner]) => owner!).sort();
}

/** `questions`: such as `www A`, in signed.example. The denial of another name is checked too. */
export async function assertSigned(
  { dns }: Server,
  questions: readonly string[],
  nowSecs?: number,
): Promise<void> {
  const keys = await keysOf(dns, "signed.example");
  assert.deepEqual(keys.map(keyTag), [53698]);

  for (const question of [...questions, "none A"]) {
    const [label, type] = question.split(" ");
    const reply = await askSigned(dns, `${label}.signed.example`, type!);
    assert.equal(reply!.answers.length > 0, label !== "none", question);
    assert.equal(validate(reply, keys, nowSecs), null, question);
  }
}

/** Adds a record to signed.example on the first server. All must serve it with valid signatures. */
export async function assertSigning(
  servers: readonly Server[],
  ...questions: readonly string[]
): Promise<void> {
  await servers[0]!.untilChanged("record set signed.example new A 192.0.2.1");
  for (const server of servers) {
    await untilAnswers(server, "new.signed.example A = NOERROR * A 192.0.2.1");
    await assertSigned(server, ["new A", ...questions]);
  }
}
