// SPDX-License-Identifier: Apache-2.0
/** Journals of updates, as releases 0.1.0 and 0.2.0 wrote them. */
import { sha256 } from "../../../src/base/system/digest.ts";
import { encodeEntry, MARK_SIZE } from "../../../src/serving/transfer/journal.ts";
import { recordOf } from "./transfers.ts";

export function encodeUpdatesHead(base: Uint8Array, flushed: Uint8Array | null, checksum = sha256) {
  const head = Buffer.concat([Buffer.from("AZUPD01\n"), base, flushed ?? new Uint8Array(32)]);
  return Buffer.concat([head, checksum(head).subarray(0, 8)]);
}

/**
 * The journal of a zone whose file is `text`, from `zoneText`. Each update is a list of lines such as
 * `+www 60 A 192.0.2.1`, or with `-`.
 */
export function journalOf(
  apex: string,
  text: string,
  ...updates: readonly (readonly string[])[]
): Buffer {
  const serial = Number(/hostmaster (\d+)/.exec(text)![1]);
  const soa = (one: number) =>
    recordOf(`${apex} 300 SOA ns1.${apex} hostmaster.${apex} ${one} 7200 1800 1209600 300`);
  const entries = updates.map((lines, i) => {
    const records = (sign: string) =>
      lines
        .filter((line) => line.startsWith(sign))
        .map((line) => recordOf(line.slice(1).replace(" ", `.${apex} `)));
    const [from, to] = [soa(serial + i), soa(serial + i + 1)];
    const step = { from, to, removed: records("-"), added: records("+") };
    return encodeEntry(step, new Uint8Array(MARK_SIZE), sha256);
  });
  const base = sha256(sha256(Buffer.from(text)));
  return Buffer.concat([encodeUpdatesHead(base, null, sha256), ...entries]);
}
