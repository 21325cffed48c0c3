// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the names that a new configuration would leave without addresses, given the present health
 * and forced states, so that the operator can be warned. Plans are made and judged as for the
 * preview of a drain (preview.ts).
 *
 * No geographic database is needed. Distance decides only which endpoint a client gets. Whether it
 * gets one depends on its rows of `match`, so one region for each location that a row names
 * represents all clients.
 */

import type { Page } from "../../base/common/packed-map.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { sameLargeValues } from "../../base/common/same-value.ts";
import { SHARED_DENIAL } from "../../base/common/scope-text.ts";
import { createPageSearch } from "../../base/common/sorted-list.ts";
import { pointOfPath } from "../geo/regions.ts";
import type { Region } from "../geo/types.ts";
import { findChangedPolicies } from "../resource/chain.ts";
import { diffZones, findResource } from "../resource/changes.ts";
import { isPacked, type NameSample, sampleNames } from "../resource/steered-names.ts";
import type { DesiredState, SteeredName, Steering, Zone } from "../resource/types.ts";
import {
  type AddressType,
  type Answer,
  createSourceFinder,
  ignoreHarmlessChanges,
  NO_RECORDS,
  type PresentHealth,
  type Source,
} from "./answer-sources.ts";
import { serviceLevels } from "./served.ts";

/** One of the two configurations that are compared. */
export interface Version {
  /** With its schedules applied. */
  readonly state: DesiredState;
  /** What answers a name that this version does not steer. */
  answerOf(owner: string, type: AddressType): Answer;
}

export interface AddressLoss {
  readonly text: string;
  /** False: clients still get addresses, but only of endpoints that are draining or down. */
  readonly isEmpty: boolean;
}

/**
 * Returns one loss for all names that lose the same. `others` are further names to compare, beside
 * the steered ones.
 */
export function findLostAddresses(
  before: Version,
  after: Version,
  health: PresentHealth,
  others: Iterable<string> = [],
): readonly AddressLoss[] {
  const next = ignoreHarmlessChanges(before.state, after.state, health);
  const { names, more } = sampleEndangeredNames(before.state, next);
  const [sourceBefore, sourceAfter] = [
    createSourceFinder(before.state, health),
    createSourceFinder(next, health),
  ];
  const [typesBefore, typesAfter] = [indexSteeredTypes(names[0]), indexSteeredTypes(names[1])];
  const owners = new Set([...typesBefore.keys(), ...typesAfter.keys(), ...others]);
  return collectLosses(
    owners.values().map((owner) => ({ owners: [owner], count: 1 + (more.get(owner) ?? 0) })),
    ({ owners: [owner] }, type) => [
      sourceBefore(...findAnswer(before, typesBefore, owner!, type)),
      sourceAfter(...findAnswer(after, typesAfter, owner!, type)),
    ],
  );
}

/**
 * The names that have changed, and some of those that keep their steering but may get other
 * answers. With changed POPs or probes, any name may. Otherwise only those whose policy has
 * changed, and those that take an address family from records ("partial").
 */
function sampleEndangeredNames(before: DesiredState, after: DesiredState): NameSample {
  if (!sameLargeValues([before.pops, before.probes], [after.pops, after.probes]))
    return sampleNames(before.zones, after.zones, LISTED_MAX);

  const changed = findChangedPolicies(before, after);
  const mayLose = (steering: Steering): boolean =>
    isPartial(steering) || steering.some(({ policy }) => changed.has(policy));
  // A new policy has answered no name before, so it takes nothing away from the names that stay.
  const isAnyInUse = changed.values().some((id) => findResource(before.policies, id) !== undefined);
  if (isAnyInUse) return sampleNames(before.zones, after.zones, LISTED_MAX, mayLose);

  // No policy in use has changed, so only the changed zones and those with partial names are read.
  const [olds, news] = listChangedZones(before, after);
  const partial = listPartialZones(before.zones);
  const gone = new Set(olds);
  const kept = partial.filter((zone) => !gone.has(zone));
  return sampleNames(
    [...olds, ...kept],
    [...news, ...kept],
    LISTED_MAX,
    isPartial,
    hasPartialValues,
  );
}

/**
 * Whether an address family of a name is not steered. That family comes from records, which may
 * have changed.
 */
function isPartial(steering: Steering): boolean {
  return !steering.some(
    ({ types }) => types.includes("CNAME") || (types.includes("A") && types.includes("AAAA")),
  );
}

const hasPartialValues = remembered(({ values }: Page<Steering>) => values.some(isPartial));

/** A large zone keeps its steered names packed in pages, and the test of each page is cached. */
const listPartialZones = createPageSearch((zones: readonly Zone[]) =>
  zones.filter(({ steered }) =>
    isPacked(steered)
      ? steered.some((page) => hasPartialValues(page))
      : steered.some((row) => isPartial([row])),
  ),
);

const isNever = (): boolean => false;

/** The old and the new versions of the zones that have come, gone or changed. */
function listChangedZones(before: DesiredState, after: DesiredState) {
  return [diffZones(after, before).put, diffZones(before, after).put] as const;
}

/** A set of names that are answered alike: the first few of them, and their number. */
interface Names {
  readonly owners: readonly string[];
  readonly count: number;
}

/**
 * Like `findLostAddresses`, for names that need not be steered themselves. The states have their
 * schedules applied.
 */
export function findLostAnswers<T extends Names>(
  [before, after]: readonly [DesiredState, DesiredState],
  health: PresentHealth,
  groups: Iterable<T>,
  answersOf: (names: T, type: AddressType) => readonly [before: Answer, after: Answer],
): readonly AddressLoss[] {
  const [sourceBefore, sourceAfter] = [
    createSourceFinder(before, health),
    createSourceFinder(after, health),
  ];
  return collectLosses(groups, (names, type) => {
    const [answerBefore, answerAfter] = answersOf(names, type);
    return [sourceBefore(type, answerBefore), sourceAfter(type, answerAfter)];
  });
}

/** Compares the old and new source of each set of names, and merges equal losses. */
function collectLosses<T extends Names>(
  groups: Iterable<T>,
  sourcesOf: (names: T, type: AddressType) => readonly [Source, Source],
): readonly AddressLoss[] {
  const lossesBySources = new Map<string, readonly AddressLoss[]>();
  const regionLists: RegionLists = new Map();
  const namesByLoss = new Map<string, Names & { readonly isEmpty: boolean }>();

  for (const names of groups) {
    for (const type of ADDRESS_TYPES) {
      const [from, to] = sourcesOf(names, type);
      const key = `${type} ${from.key} ${to.key}`;
      const losses = lossesBySources.get(key) ?? compareSources(type, from, to, regionLists);
      lossesBySources.set(key, losses);

      for (const { text, isEmpty } of losses) {
        const { owners = [], count = 0 } = namesByLoss.get(text) ?? {};
        const first = [...owners, ...names.owners].slice(0, LISTED_MAX);
        namesByLoss.set(text, { isEmpty, owners: first, count: count + names.count });
      }
    }
  }

  return Array.from(namesByLoss, ([text, { isEmpty, owners, count }]) => {
    return { text: `${listFirstFew(owners, count)}: ${text}`, isEmpty };
  });
}

/** Returns the type that is looked up for a name, and what answers it. */
function findAnswer(
  { answerOf }: Version,
  steered: SteeredTypes,
  owner: string,
  type: AddressType,
) {
  const types = steered.get(owner);
  // The target of a CNAME stands for addresses of both families.
  const asked = types?.has("CNAME") ? "CNAME" : type;
  return [asked, types?.get(asked) ?? answerOf(owner, type)] as const;
}

/**
 * Lists the names with an address type that only one of the two versions steers. `answerOf` is
 * called for these.
 */
export function listUnevenlySteered(before: DesiredState, after: DesiredState): readonly string[] {
  // Only names that have changed: `isNever` selects none of the others.
  const { names } = sampleNames(...listChangedZones(before, after), 1, isNever, isNever);
  const [old, next] = [indexSteeredTypes(names[0]), indexSteeredTypes(names[1])];
  return [...new Set([...old.keys(), ...next.keys()])].filter((owner) =>
    ADDRESS_TYPES.some((type) => isSteered(old, owner, type) !== isSteered(next, owner, type)),
  );
}

const ADDRESS_TYPES = ["A", "AAAA"] as const;

const POOL_ADVICE = "To avoid that, add another pool to the `match` rule of these clients";
/** The most names or locations that a loss lists. */
const LISTED_MAX = 3;

/** By locations. The order of POPs is computed once for each list. */
type RegionLists = Map<string, readonly Region[]>;

/**
 * Lists what the clients of a name lose when its source changes. Nothing is lost if the new source
 * is not fully known yet, the old one gave nothing, or both are the same.
 */
function compareSources(
  type: AddressType,
  from: Source,
  to: Source,
  regionLists: RegionLists,
): readonly AddressLoss[] {
  if (to.isPending || from === NO_RECORDS) return [];
  if (from.key === to.key && sameLargeValues(from.inputs(), to.inputs())) return [];

  const locations = [...new Set(["default", ...from.locations(), ...to.locations()])];
  const regions = getOrCompute(regionLists, locations.join(), () =>
    locations.map(createSampleRegion),
  );
  const newLevels = to.levels(regions);
  if (newLevels.every((level) => level === serviceLevels.HEALTHY)) return [];

  const oldLevels = from.levels(regions);
  const losing = [...locations.keys()].filter((index) => newLevels[index]! < oldLevels[index]!);
  const family = type === "A" ? "IPv4" : "IPv6";
  // By `serviceLevels`: NONE, DOWN and DRAINING.
  const remainderByLevel = [
    `no ${family} address`,
    `only ${family} addresses that are down`,
    `only ${family} addresses that are draining`,
  ];
  return [...Map.groupBy(losing, (index) => newLevels[index]!)].map(([level, indices]) => {
    const rows = listFirstFew(indices.map((index) => locations[index]!));
    const clients = indices.length === locations.length ? "all clients" : `the clients of ${rows}`;
    const [text, isEmpty] = [
      `${clients} get ${remainderByLevel[level]}`,
      level === serviceLevels.NONE,
    ];
    // Some clients get an empty answer while others get addresses. A resolver may share the empty
    // one.
    const isPartialDenial = isEmpty && newLevels.some((other) => other !== serviceLevels.NONE);
    return { text: isPartialDenial ? `${text}. ${SHARED_DENIAL}. ${POOL_ADVICE}` : text, isEmpty };
  });
}

function createSampleRegion(name: string): Region {
  const location = name === "default" || /^(net|asn)\//.test(name) ? "" : name;
  // Without a point all POPs would be equally near, and `skip` would leave out all of them.
  const { latitude, longitude } = pointOfPath(location, new Map()) ?? { latitude: 0, longitude: 0 };
  return { name, location, latitude, longitude };
}

/** By owner and type: the id of the policy. */
type SteeredTypes = ReadonlyMap<string, ReadonlyMap<string, string>>;

function indexSteeredTypes(names: readonly SteeredName[]): SteeredTypes {
  const owners = new Map<string, Map<string, string>>();
  for (const { owner, types, policy } of names) {
    if (!owners.has(owner)) owners.set(owner, new Map());
    for (const type of types) owners.get(owner)!.set(type, policy);
  }
  return owners;
}

function isSteered(steered: SteeredTypes, owner: string, type: AddressType): boolean {
  const types = steered.get(owner);
  return types !== undefined && (types.has(type) || types.has("CNAME"));
}

function listFirstFew(list: readonly string[], count = list.length): string {
  const more = count - LISTED_MAX;
  return `${list.slice(0, LISTED_MAX).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
