// SPDX-License-Identifier: Apache-2.0
/** The very first answers of a server that is starting. */
import { createSocket } from "node:dgram";
import type { BoundAddress } from "../../src/base/system/address.ts";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { recordToText } from "../../src/dns/protocol/text.ts";
import { until } from "./daemon.ts";
import { parse } from "./daemon-client.ts";

const REPEAT_MS = 20;

/** For each question, such as "a.example TXT": the data of its first record, or else its RCODE. */
export async function catchFirstAnswers(
  { host, port }: BoundAddress,
  questions: readonly string[],
): Promise<Record<string, string | number>> {
  const answers: Record<string, string | number> = {};
  const socket = createSocket("udp4").on("message", (octets) => {
    const { id, rcode, answers: records } = parse(new Uint8Array(octets));
    answers[questions[id]!] ??= records[0] ? recordToText(records[0]).split(/\s/).at(-1)! : rcode;
  });

  const timer = setInterval(() => {
    for (const [id, question] of questions.entries()) {
      const [name, type] = question.split(" ");
      socket.send(composeQuery({ id, name, type }), port, host, () => {});
    }
  }, REPEAT_MS);
  try {
    await until("all are answered", () => questions.every((question) => question in answers));
    return answers;
  } finally {
    clearInterval(timer);
    socket.close();
  }
}
