// SPDX-License-Identifier: Apache-2.0
/**
 * Combines the stages of several datacenters into those of one gdnsd resource. A stage is a set of
 * addresses that serve together. `Lines` has a list of stages, in failover order, for each row
 * (location) of a map. The datacenters' stages follow one after the other, or are merged if the
 * nearest datacenter is to serve.
 */
import { type Draft, note, type Place } from "../draft.ts";
import type { GdnsdMap } from "./maps.ts";
import type { Choice, Lines, Member, Stage } from "./sets.ts";

/** The resource whose datacenters are combined, for notes. */
export interface Whole {
  readonly draft: Draft;
  readonly name: string;
  readonly at: Place;
}

/** Returns the same stages, each marked with the resource that it comes from. */
export function markStagesWithSource(source: string, lines: Lines): Lines {
  const from = { source, lines };
  const rows = [...lines.rows].map(([location, list]): [string, readonly Stage[]] => [
    location,
    list.map((stage) => ({ ...stage, from })),
  ]);
  return { ...lines, rows: new Map(rows) };
}

/** For clients to whom gdnsd gives no answer. It is never down, so nothing follows it. */
export const EMPTY: Stage = {
  name: "",
  members: [],
  choice: "all",
  place: null,
  probes: [],
  ttlSecs: Number.POSITIVE_INFINITY,
};

export function isEmpty({ members }: Stage): boolean {
  return members.length === 0;
}

/**
 * Chains the stages of the parts, one part for each datacenter, in failover order. The result has
 * the rows of the first map that a part uses.
 */
export function chainLines(resource: Whole, parts: readonly Lines[]): Pick<Lines, "map" | "rows"> {
  const map = parts.find((part) => part.map !== null)?.map ?? null;
  const locations = map === null ? ["default"] : [...map.rows.keys()];
  const rows = locations.map((location): [string, readonly Stage[]] => [
    location,
    listStagesAtRow(resource, parts, map, location),
  ]);
  return { map, rows: new Map(rows) };
}

/** Returns the stages of all parts for the clients of one row, in failover order. */
export function listStagesAtRow(
  { draft, name, at }: Whole,
  parts: readonly Lines[],
  map: GdnsdMap | null,
  location: string,
): readonly Stage[] {
  return parts.flatMap((part) => {
    // A part without a map, or with another one, gives all clients its default row.
    if (part.map === map) return part.rows.get(location)!;
    if (part.map !== null) {
      const text = `resource ${name} uses two maps, but a policy has one: all clients get the default of map ${part.map.id}`;
      note(draft, at, text);
    }
    return part.rows.get("default")!;
  });
}

/**
 * Merges the first stages of all datacenters into one whose members are chosen by distance, then
 * the second stages, and so on. With A = [a1, a2] and B = [b1], the result is [a1 + b1, a2].
 * `candidates` are the datacenters by name.
 */
export function mergeStagesByDistance(
  resource: Whole,
  candidates: readonly (readonly [string, Lines])[],
  map: GdnsdMap,
  location: string,
): readonly Stage[] {
  const { draft, name, at } = resource;
  const stagesByDatacenter = candidates.map(([datacenter, lines]) => ({
    datacenter,
    stages: listStagesAtRow(resource, [lines], map, location),
  }));

  const stagesOfAll = stagesByDatacenter.flatMap(({ stages }) => stages);
  if (stagesOfAll.some(({ minUpRatio }) => minUpRatio !== undefined)) {
    const text = `up_thresh of ${name} is not mapped where datacenters are ordered by distance`;
    note(draft, at, `${text}: a datacenter serves as long as one of its addresses is up`);
  }

  const depth = Math.max(0, ...stagesByDatacenter.map(({ stages }) => stages.length));
  if (depth > 1) {
    const text = `${name} now fails over to the next datacenter before it fails over inside a datacenter`;
    note(draft, at, text);
  }

  return Array.from({ length: depth }, (_, i) => {
    const parts = stagesByDatacenter.flatMap(({ datacenter, stages }) => {
      const stage = stages[i];
      return stage === undefined ? [] : [{ datacenter, stage }];
    });
    const stages = parts.map(({ stage }) => stage);

    if (new Set(stages.filter(hasChoice).map(({ choice }) => choice)).size > 1) {
      const text = `the datacenters of ${name} choose addresses in different ways, but are ordered by distance`;
      note(draft, at, `${text}: all now use the method of the one with the fewest addresses`);
    }

    // A stage has one list of probes, so only those that all datacenters share are kept.
    const probes = stages[0]!.probes.filter((probe) =>
      stages.every((stage) => stage.probes.includes(probe)),
    );
    if (stages.some((stage) => stage.probes.length > probes.length)) {
      const text = `service types of ${name} that only some datacenters have are not mapped`;
      note(draft, at, text);
    }

    const members = parts.flatMap(({ datacenter, stage }) =>
      stage.members.map(
        (member): Member => ({ ...member, id: `${datacenter}-${member.id}`, place: datacenter }),
      ),
    );
    return {
      place: null,
      name: i === 0 ? name : `${name}-${i + 1}`,
      members,
      probes,
      ttlSecs: Math.min(...stages.map(({ ttlSecs }) => ttlSecs)),
      choice: pickNarrowestChoice(stages),
    };
  });
}

/**
 * Picks one way of choosing for stages that may differ in it: the one that gives the fewest
 * addresses. `one` gives a single member, `each` gives each member with its own probability, and
 * `all` gives all.
 */
export function pickNarrowestChoice(stages: readonly Stage[]): Choice {
  const choices = new Set(stages.filter(hasChoice).map(({ choice }) => choice));
  if (choices.has("one")) return "one";
  return choices.has("each") ? "each" : "all";
}

/**
 * Whether one datacenter has two members of the same kind (IPv4, IPv6 or CNAME), so that the way of
 * choosing matters.
 */
export function hasChoice({ members }: Stage): boolean {
  const kinds = members.flatMap((member) =>
    (["v4", "v6", "target"] as const)
      .filter((kind) => member[kind] !== undefined)
      .map((kind) => `${kind} ${member.place ?? ""}`),
  );
  return new Set(kinds).size < kinds.length;
}
