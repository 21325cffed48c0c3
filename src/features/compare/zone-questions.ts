// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the questions of a comparison: those for all names in the configuration's zones, and for
 * the names in a zone transfer from the old server. The transfer matters because a name that was
 * lost in the move is in no file of the new server.
 */
import { Type, typeNumber } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { Compiled } from "../../reconciler/offline/compiled.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { readZoneRRsets, sourceZone } from "../../serving/table/zone-records.ts";
import type { TransferRecord } from "../../serving/transfer/receive.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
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

/** A label that no zone has, for querying wildcards and names below delegations. */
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
      listed.set(zone, await listQuestionsOfZone(compiled, zone, old));
      onProgress(`listing names: ${listed.size} of ${zones.length} zones`);
    }
  };

  await Promise.all(Array.from({ length: TRANSFERS_AT_ONCE }, work));
  return zones.map((zone) => listed.get(zone)!);
}

const noClients = () => [];

async function listQuestionsOfZone(
  { memory }: Compiled,
  zone: Zone,
  old: Side,
): Promise<ZoneQuestions> {
  const typesByName: TypesByName = new Map();
  const addRecord = ({ owner, type }: Pick<TransferRecord, "owner" | "type">): void =>
    addType(typesByName, nameToText(lowerName(owner)), ASKED_INSTEAD.get(type) ?? type);

  for (const { owner, types } of iterateSteeredNames(zone.steered)) {
    for (const type of types) addType(typesByName, owner.toLowerCase(), typeNumber(type));
  }

  const served = sourceZone(memory.table, currentRoot(memory.control), nameFromText(zone.apex)!);
  for (const rrset of served ? readZoneRRsets(memory.table, served) : []) addRecord(rrset);
  const isTransferred = await old.transfer(zone.apex, addRecord);

  addCommonQuestions(typesByName, isTransferred);
  addType(typesByName, zone.apex, Type.SOA);
  return { apex: zone.apex, questions: typesToQuestions(typesByName), isTransferred };
}

type TypesByName = Map<string, Set<number>>;

function addType(typesByName: TypesByName, name: string, type: number): void {
  if (UNASKED_TYPES.includes(type)) return;
  typesByName.set(name, (typesByName.get(name) ?? new Set()).add(type));
}

/** Adds the common types to each name, and a name below each NS and DNAME. */
function addCommonQuestions(typesByName: TypesByName, isTransferred: boolean): void {
  const below = (name: string): string => `${UNUSED}.${name === "." ? "" : name}`;
  // Without a transfer, asking for common types is the only way to find further records of the old
  // server.
  const commonTypes = isTransferred ? [Type.A, Type.AAAA] : [Type.A, Type.AAAA, Type.MX, Type.TXT];
  for (const [name, types] of [...typesByName]) {
    if (!types.has(Type.CNAME)) for (const type of commonTypes) types.add(type);
    if (types.has(Type.NS) || types.has(Type.DNAME)) addType(typesByName, below(name), Type.A);
  }
}

function typesToQuestions(typesByName: TypesByName): readonly Question[] {
  return [...typesByName].flatMap(([owner, types]) => {
    const name = owner.replace(/^\*\./, `${UNUSED}.`);
    if (nameFromText(name) === null) return [];
    return [...types].map((type) => ({ name, type, count: 1, clients: noClients }));
  });
}
