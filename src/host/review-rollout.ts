// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the records and steered names of a change that the revision which is being rolled out will not serve. The
 * review of that revision came before the change, and could not name them.
 */
import { reasonOf } from "../base/reason.ts";
import { remembered } from "../base/remembered.ts";
import type { AddedTypes } from "../compile/next-zone.ts";
import { digestOfZoneFile } from "../compile/zone.ts";
import { Type } from "../dns/iana.ts";
import { parentOf, zoneAt } from "../resource/changes.ts";
import { hasOwnFile, isPrimary } from "../resource/roles.ts";
import { lostToRolloutText } from "../resource/staged.ts";
import type { DesiredState, Zone } from "../resource/types.ts";
import { steeredTypes } from "../review/addresses.ts";
import { isAnswer } from "../review/records.ts";
import { isSteeredAway } from "../store/zone-rule.ts";
import { reviewInThread } from "./review-thread.ts";
import type { Host } from "./service.ts";

/** A type that a change gives to a name, or takes from it. */
export interface ChangedType {
  /** Absolute, in lower case. */
  readonly owner: string;
  readonly type: number;
  readonly change: "set" | "steer" | "delete";
}

export interface RolloutReview {
  /** `files`: null without a rollout. `steering`: the same with the steering changes by API. */
  stage(files: DesiredState | null, steering: DesiredState | null): void;
  /** One line for each cause. `changed` is asked only during a rollout. */
  losses(apex: string, changed: () => readonly ChangedType[]): Promise<string[]>;
}

/** What is found once for each zone. */
interface Rollout {
  readonly files: DesiredState;
  readonly nextOf: (zone: Zone) => { readonly zone: Zone | undefined };
  readonly added: Map<string, Promise<AddedTypes>>;
}

const LINES_MAX = 10;

export function createRolloutReview(host: () => Host): RolloutReview {
  let rollout: Rollout | null = null;
  let steered: DesiredState | null = null;
  return {
    stage(files, steering) {
      steered = steering;
      if (files === (rollout?.files ?? null)) return;
      const nextOf = remembered(({ apex }: Zone) => ({
        zone: host().storedZones.stagedZone(apex),
      }));
      rollout = files && { files, nextOf, added: new Map() };
    },
    async losses(apex, changed) {
      if (rollout === null || steered === null) return [];
      const { added } = rollout;
      try {
        const causes = await causesIn(host(), { ...rollout, steered }, apex, changed());
        return [...new Set(causes)].slice(0, LINES_MAX).map(lostToRolloutText);
      } catch (error) {
        added.delete(apex);
        return [`not compared with the revision that is being rolled out: ${reasonOf(error)}`];
      }
    },
  };
}

async function causesIn(
  host: Host,
  { files, steered, nextOf, added }: Rollout & { readonly steered: DesiredState },
  apex: string,
  changed: readonly ChangedType[],
): Promise<string[]> {
  const { desired } = host.loop.core;
  const zone = zoneAt(desired, apex);
  // The members of a catalog are in no revision.
  const isConcerned = zone?.isFromApi || zoneAt(host.configuration.state.loaded.state, apex);
  if (zone === undefined || !isConcerned || changed.length === 0) return [];
  const next = nextOf(zone).zone;
  const given = changed.filter(({ change }) => change !== "delete");
  if (next === undefined) return given.length > 0 ? [`removes the zone ${apex}`] : [];
  if (!isPrimary(next) && changed.some(({ change }) => change !== "steer"))
    return [`takes the records of ${apex} from other servers`];
  if (!added.has(apex)) added.set(apex, addedBy(host, next));
  const types = await added.get(apex)!;
  if (types.get(apex)?.includes(Type.RRSIG)) return [`has a signed file for ${apex}`];
  const isNewZone = (name: string): boolean =>
    zoneAt(files, name) !== undefined &&
    zoneAt(desired, name) === undefined &&
    host.storedZones.stagedZone(name) !== undefined;
  return given.flatMap(({ owner, type, change }) => {
    for (let name = owner; ; name = parentOf(name)) {
      if (name !== owner && types.get(name)?.includes(Type.DNAME)) return `adds a DNAME at ${name}`;
      if (name.length <= apex.length) break;
      if (name === owner && !isAnswer(type)) continue;
      if (isNewZone(name)) return `adds the zone ${name}`;
      if (types.get(name)?.includes(Type.NS)) return `delegates ${name}`;
    }
    if (change === "steer")
      return isSteeredAway(types.get(owner) ?? [], type) ? `has records for ${owner}` : [];
    const isNew = (one: number): boolean => !steeredTypes(zone, owner).includes(one);
    const policies = steeredTypes(zoneAt(steered, apex), owner).filter(isNew);
    return isSteeredAway(policies, type) ? `steers ${owner}` : [];
  });
}

async function addedBy(host: Host, next: Zone): Promise<AddedTypes> {
  const { apex, file, aliases } = next;
  if (!hasOwnFile(next) || digestOfZoneFile(file) === host.loop.rows.served(apex)?.file)
    return new Map();
  return reviewInThread(host, "addedTypes", { apex, file, aliases });
}
