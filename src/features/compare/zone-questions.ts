// SPDX-License-Identifier: Apache-2.0
/**
 * Questions for all names of the configuration's zones, and for those that a transfer from the old server has: a
 * name that was lost is in no file of the new one.
 */
import { Type, typeNumber } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { Compiled } from "../../reconciler/offline/compiled.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { sourceZone, zoneRRsets } from "../../serving/table/zone-records.ts";
import type { TransferRecord } from "../../serving/transfer/receive.ts";
import { namesIn } from "../../steering/resource/steered-names.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { Side } from "./side.ts";
import type { Question } from "./types.ts";

export const UNASKED_TYPES: readonly number[] = [
  Type.RRSIG,
  Type.NSEC,
  Type.NSEC3,
  Type.AXFR,
  Type.IXFR,
];

/** Other servers do not know these types. Every name is also asked for A and AAAA. */
const ASKED_INSTEAD = new Map<number, number>([
  [Type.ALIAS, Type.A],
  [Type.REFLECT, Type.TXT],
]);

/** No zone has this label. */
const UNUSED = "azimuth-compare";

/** Servers allow few transfers at a time: BIND ten, for all its clients. */
const TRANSFERS_AT_ONCE = 4;

export interface ZoneQuestions {
  readonly apex: string;
  readonly questions: readonly Question[];
  readonly isTransferred: boolean;
}

/** In the order of the configuration, without forwarded zones. */
export async function listZoneQuestions(
  compiled: Compiled,
  old: Side,
  onProgress: (text: string) => void,
): Promise<readonly ZoneQuestions[]> {
  const zones = compiled.loaded.state.zones.filter(({ forward }) => forward === undefined);
  const listed = new Map<Zone, ZoneQuestions>();
  const queue = zones.values();
  const work = async (): Promise<void> => {
    for (const zone of queue) {
      listed.set(zone, await questionsOfZone(compiled, zone, old));
      onProgress(`listing names: ${listed.size} of ${zones.length} zones`);
    }
  };

  await Promise.all(Array.from({ length: TRANSFERS_AT_ONCE }, work));
  return zones.map((zone) => listed.get(zone)!);
}

const noClients = () => [];

async function questionsOfZone(
  { memory }: Compiled,
  zone: Zone,
  old: Side,
): Promise<ZoneQuestions> {
  const types = new Map<string, Set<number>>();
  const add = (name: string, type: number): void => {
    if (!UNASKED_TYPES.includes(type)) types.set(name, (types.get(name) ?? new Set()).add(type));
  };
  const addRecord = ({ owner, type }: Pick<TransferRecord, "owner" | "type">): void =>
    add(nameToText(lowerName(owner)), ASKED_INSTEAD.get(type) ?? type);
  for (const { owner, types: own } of namesIn(zone.steered)) {
    for (const type of own) add(owner.toLowerCase(), typeNumber(type));
  }
  const served = sourceZone(memory.table, currentRoot(memory.control), nameFromText(zone.apex)!);
  for (const rrset of served ? zoneRRsets(memory.table, served) : []) addRecord(rrset);
  const isTransferred = await old.transfer(zone.apex, addRecord);
  const below = (name: string): string => `${UNUSED}.${name === "." ? "" : name}`;
  // Without a transfer, this is the only way to find what the old server has beside them.
  const usual = isTransferred ? [Type.A, Type.AAAA] : [Type.A, Type.AAAA, Type.MX, Type.TXT];
  for (const [name, own] of [...types]) {
    if (!own.has(Type.CNAME)) for (const type of usual) own.add(type);
    if (own.has(Type.NS) || own.has(Type.DNAME)) add(below(name), Type.A);
  }
  add(zone.apex, Type.SOA);
  const questions = [...types].flatMap(([owner, own]) => {
    const name = owner.replace(/^\*\./, `${UNUSED}.`);
    if (nameFromText(name) === null) return [];
    return [...own].map((type) => ({ name, type, count: 1, clients: noClients }));
  });
  return { apex: zone.apex, questions, isTransferred };
}
