// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the highest SOA serials that were already served, so that a restore or recovery can
 * continue above them. It reads them from the state that was replaced, or queries other name
 * servers.
 */
import { randomInt } from "node:crypto";
import { statSync } from "node:fs";
import { join } from "node:path";
import { composeQuery } from "../../dns/protocol/compose.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../dns/protocol/message.ts";
import { equalName, lowerName, nameFromText } from "../../dns/protocol/names.ts";
import { soaSerial } from "../../dns/zone/serial.ts";
import { createMemory } from "../../runtime/dataplane/memory.ts";
import { readTable } from "../../runtime/dataplane/saved/read-table.ts";
import { SAVED_TABLE_NAME } from "../../runtime/dataplane/saved/saved-name.ts";
import { askUdp } from "../../runtime/net/ask-udp.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import type { ServerAddress } from "../../steering/resource/server-address.ts";

export type OnSerial = (apex: string, serial: number) => void;

/** How long to wait for an answer, and after how long a query is repeated. Milliseconds. */
const WAIT_MS = 2000;
const AGAIN_MS = 700;
const PARALLEL_QUERIES = 16;
/** A server is given up after this many unanswered queries in a row. */
const SILENCES_MAX = 2 * PARALLEL_QUERIES;

/**
 * Reads the serials in the store and the saved table of a replaced state folder. Either may be
 * damaged, which is often why it was replaced.
 */
export function readSavedSerials(
  folder: string,
  apexes: readonly string[],
  tableMiB: number,
  onSerial: OnSerial,
): void {
  const reader = openStoreReader(folder);
  try {
    for (const apex of reader.head().version === 0 ? [] : apexes) {
      const { file, serial } = readZoneHead(reader, zoneScope(apex));
      if (file !== null) onSerial(apex, serial);
    }
  } catch {
    // A damaged store is skipped, because the saved table has nearly the same serials.
  } finally {
    reader.close();
  }

  if (statSync(join(folder, SAVED_TABLE_NAME), { throwIfNoEntry: false }) === undefined) return;
  const memory = createMemory(tableMiB);
  const { header } = readTable(memory, folder);
  if (header === null) return;

  for (const apex of apexes) {
    const zone = sourceZone(memory.table, header.root, nameFromText(apex)!);
    if (zone !== null) onSerial(apex, zone.serial);
  }
}

/** Queries one server for the SOA of each zone. Returns false if an answer is missing. */
export async function askSerials(
  server: ServerAddress,
  apexes: readonly string[],
  onSerial: OnSerial,
): Promise<boolean> {
  const queue = apexes.values();
  let silences = 0;
  let isComplete = true;

  const queryQueuedZones = async (): Promise<void> => {
    for (const apex of queue) {
      if (silences >= SILENCES_MAX) return;

      const name = nameFromText(apex)!;
      const id = randomInt(0x10000);
      const accepts = (reply: Uint8Array): boolean => (reply[0]! << 8) + reply[1]! === id;
      const query = composeQuery({ name, type: Type.SOA, id, edns: {} });
      const reply = await askUdp(server, query, WAIT_MS, { accepts, againMs: AGAIN_MS });

      silences = reply === null ? silences + 1 : 0;
      isComplete &&= reply !== null;
      const serial = reply && parseSoaSerial(reply, name);
      if (serial !== null) onSerial(apex, serial);
    }
  };

  await Promise.all(Array.from({ length: PARALLEL_QUERIES }, queryQueuedZones));
  return isComplete;
}

function parseSoaSerial(reply: Uint8Array, apex: Uint8Array): number | null {
  const message = readMessage(reply);
  if (!isMessage(message) || !message.aa) return null;
  const soa = message.answers.find(
    ({ type, owner }) => type === Type.SOA && equalName(lowerName(owner), apex),
  );
  // The shortest SOA has two root names and five numbers: 22 bytes.
  return soa === undefined || soa.rdata.length < 22 ? null : soaSerial(soa.rdata);
}
