// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the records and steered names of a change that the revision which is being rolled out will not serve. The
 * review of that revision came before the change, and could not name them.
 */
import { firstLines } from "../base/list-text.ts";
import { reasonOf } from "../base/reason.ts";
import { remembered } from "../base/remembered.ts";
import type { StagedZone } from "../compile/staged-zone.ts";
import { Type } from "../dns/iana.ts";
import { lowerName, nameFromText, nameToText } from "../dns/names.ts";
import type { ChangeResult } from "../documents/documents.ts";
import { digestOfStaged } from "../job-loop/served-rows.ts";
import type { Configuration } from "../reload/configuration.ts";
import { parentOf, zoneAbove, zoneAt } from "../resource/changes.ts";
import { hasOwnFile, isPrimary } from "../resource/roles.ts";
import { lostToRolloutText } from "../resource/staged.ts";
import { ownersBelow, sameNames } from "../resource/steered-names.ts";
import type { DesiredState, Zone } from "../resource/types.ts";
import { steeredTypes } from "../review/addresses.ts";
import { givesAddress, isAnswer } from "../review/records.ts";
import { type ServedNames, servedNames } from "../review/served-names.ts";
import type { StoredZones } from "../runtime-config/stored-zones.ts";
import type { StoreReader } from "../store/reader.ts";
import { nameOfKey, RRSET_KEYS, zoneScope } from "../store/zone-rows.ts";
import { isSteeredAway } from "../zone/exclusion.ts";
import type { RRset } from "../zone/records.ts";
import { type ReviewHost, reviewInThread } from "./thread.ts";

interface Host extends ReviewHost {
  readonly configuration: Configuration;
  readonly store: { readonly reader: StoreReader };
  readonly storedZones: StoredZones;
}

/** A type that a change gives to a name, or takes from it. */
export interface ChangedType {
  /** Absolute, in lower case. */
  readonly owner: string;
  readonly type: number;
  readonly change: "set" | "steer" | "delete";
}

export function changedTypes({ diff }: ChangeResult): ChangedType[] {
  const as = (change: ChangedType["change"], sets: readonly RRset[] = []) =>
    sets.map(({ owner, type }) => ({ owner: nameToText(lowerName(owner)), type, change }));
  return [...as("delete", diff?.removed), ...as("set", diff?.added)];
}

export type Hidden = ReturnType<ServedNames["hiddenBy"]>;

export interface RolloutReview {
  /** `files`: null without a rollout. `steering`: the same with the steering changes by API. */
  stage(files: DesiredState | null, steering: DesiredState | null): void;
  /** One line for each cause. `changed` is asked only during a rollout. Errors are found only once it is made. */
  losses(apex: string, changed: () => readonly ChangedType[], isMade: boolean): Promise<string[]>;
  /** The names that it adds, and that a new zone would hide. A text says why that is not known. */
  hiddenBy(apex: string): Promise<Hidden | string>;
}

interface Rollout {
  readonly files: DesiredState;
  steering: DesiredState;
  readonly nextOf: (zone: Zone) => { readonly zone: Zone | undefined };
  /** By apex: the last comparison, and the version of the store up to which it holds. */
  readonly compared: Map<string, { readonly result: Promise<StagedZone>; version: number }>;
}

const LINES_MAX = 10;
/** After so many changed rows a zone is compared again in any case. */
const ROWS_MAX = 1000;
/** These decide whether other names and types are valid. */
const STRUCTURAL: readonly number[] = [Type.NS, Type.DS, Type.DNAME, Type.ALIAS];

const notCompared = (error: unknown): string =>
  `not compared with the revision that is being rolled out: ${reasonOf(error)}`;

export function createRolloutReview(host: () => Host): RolloutReview {
  let rollout: Rollout | null = null;
  const nextOf = ({ apex }: Zone) => ({ zone: host().storedZones.stagedZone(apex) });
  return {
    stage(files, steering) {
      if (files === null || steering === null) rollout = null;
      else if (files === rollout?.files) rollout.steering = steering;
      else rollout = { files, steering, nextOf: remembered(nextOf), compared: new Map() };
    },
    async losses(apex, changed, isMade) {
      if (rollout === null) return [];
      try {
        const found = await lossesIn(host(), rollout, apex, { changed: changed(), isMade });
        return firstLines([...new Set(found)], LINES_MAX);
      } catch (error) {
        rollout?.compared.delete(apex);
        return [notCompared(error)];
      }
    },
    async hiddenBy(apex) {
      try {
        return rollout && (await hiddenBy(host(), rollout, apex));
      } catch (error) {
        rollout?.compared.clear();
        return notCompared(error);
      }
    },
  };
}

async function hiddenBy(host: Host, rollout: Rollout, apex: string): Promise<Hidden> {
  const { desired } = host.loop.core;
  const next = zoneAbove(rollout.steering, apex);
  if (!next || next.apex === apex || !zoneAt(rollout.files, next.apex)) return null;
  const [zone, parent] = [zoneAt(desired, next.apex), zoneAbove(desired, apex)];
  // A zone in between hides them already.
  if (parent?.isFromApi && parent.apex.length > next.apex.length) return null;
  const { added } = await comparisonFor(host, rollout, [zone, next], []);
  const { recordTypes } = servedNames(host.memory);
  for (let name = apex; name !== next.apex; name = parentOf(name))
    if ([...(added.get(name) ?? []), ...(recordTypes(name) ?? [])].includes(Type.NS)) return null;
  const isBelow = (name: string): boolean => name === apex || name.endsWith(`.${apex}`);
  const steered = [apex, ...ownersBelow(next.steered, apex)]
    .filter((owner) => steeredTypes(zone, owner).length === 0)
    .map((owner) => [owner, steeredTypes(next, owner)] as const);
  const sets = [...added.entries().filter(([name]) => isBelow(name)), ...steered].flatMap(
    ([name, types]) => types.map((type) => ({ owner: nameFromText(name)!, type })),
  );
  return sets.length === 0 ? null : { parent: next.apex, sets };
}

async function lossesIn(
  host: Host,
  rollout: Rollout,
  apex: string,
  { changed, isMade }: { readonly changed: readonly ChangedType[]; readonly isMade: boolean },
): Promise<string[]> {
  const { desired } = host.loop.core;
  const zone = zoneAt(desired, apex);
  // The members of a catalog are in no revision.
  const isConcerned = zone?.isFromApi || zoneAt(host.configuration.state.loaded.state, apex);
  if (zone === undefined || !isConcerned || changed.length === 0) return [];
  const found = rollout.nextOf(zone).zone;
  const given = changed.filter(({ change }) => change !== "delete");
  if (found === undefined) return given.map(() => lostToRolloutText(`removes the zone ${apex}`));
  if (!isPrimary(found) && changed.some(({ change }) => change !== "steer"))
    return [lostToRolloutText(`takes the records of ${apex} from other servers`)];
  const { steered } = (!found.isFromApi && zoneAt(rollout.steering, apex)) || zone;
  const next = { ...found, steered };
  const { added, error } = await comparisonFor(host, rollout, [zone, next], changed);
  if (error !== undefined && isMade)
    return [`the revision that is being rolled out will fail if the zone stays as it is: ${error}`];
  if (added.get(apex)?.includes(Type.RRSIG))
    return [lostToRolloutText(`has a signed file for ${apex}`)];
  const isNewZone = (name: string): boolean =>
    zoneAt(rollout.files, name) !== undefined &&
    zoneAt(desired, name) === undefined &&
    host.storedZones.stagedZone(name) !== undefined;
  return given.flatMap((one) => causeOf(one, next, added, isNewZone) ?? []).map(lostToRolloutText);
}

/** What the staged zone does that keeps this type from being served. */
function causeOf(
  { owner, type, change }: ChangedType,
  next: Zone,
  added: StagedZone["added"],
  isNewZone: (name: string) => boolean,
): string | null {
  for (let name = owner; ; name = parentOf(name)) {
    if (name !== owner && added.get(name)?.includes(Type.DNAME)) return `adds a DNAME at ${name}`;
    if (name.length <= next.apex.length) break;
    if (name === owner && !isAnswer(type)) continue;
    if (isNewZone(name)) return `adds the zone ${name}`;
    if (added.get(name)?.includes(Type.NS)) return `delegates ${name}`;
  }
  const others = change === "steer" ? (added.get(owner) ?? []) : steeredTypes(next, owner);
  const isLost = type === Type.ALIAS ? others.some(givesAddress) : isSteeredAway(others, type);
  if (!isLost) return null;
  return change === "steer" ? `has records for ${owner}` : `steers ${owner}`;
}

/** Most changes cannot alter the last result, and need not read the zone again. */
async function comparisonFor(
  host: Host,
  { files, compared }: Rollout,
  [zone, next]: readonly [inForce: Zone | undefined, next: Zone],
  changed: readonly ChangedType[],
): Promise<StagedZone> {
  const { apex, file, aliases, steered, strict } = next;
  const isAlike = (): boolean =>
    digestOfStaged(zoneAt(files, apex)!) === host.loop.rows.served(apex)?.file &&
    zone !== undefined &&
    sameNames(zone.steered, steered) &&
    zone.strict === strict;
  if (!hasOwnFile(next) || isAlike()) return { added: new Map() };
  const awaited = compared.get(apex);
  const last = awaited && (await awaited.result);
  const { reader } = host.store;
  const { version } = reader.head();
  const matters = ({ owner, type }: Omit<ChangedType, "change">) =>
    STRUCTURAL.includes(type) || last?.added.has(owner);
  // By UPDATE, or on other servers.
  const hasOthers = (since: number): boolean => {
    const rows = reader.changes(since, ROWS_MAX);
    const sets = rows
      .filter(({ scope, key }) => scope === zoneScope(apex) && key.startsWith(RRSET_KEYS))
      .map(({ key }) => nameOfKey(key));
    return (
      rows.length === ROWS_MAX ||
      sets.some(({ owner, type }) => matters({ owner: nameToText(owner), type }))
    );
  };
  if (last && !last.error && !strict && !changed.some(matters) && !hasOthers(awaited.version)) {
    awaited.version = version;
    return last;
  }
  // Changes that have waited for the same comparison share the next one.
  if (compared.get(apex) === awaited || !compared.has(apex)) {
    const job = { apex, file, aliases, steered, strict };
    compared.set(apex, { version, result: reviewInThread(host, "stagedZone", job) });
  }
  return compared.get(apex)!.result;
}
