// SPDX-License-Identifier: Apache-2.0
/**
 * Combines the stages of several datacenters into those of a resource: one after the other, or in
 * parallel if the nearest datacenter is to serve.
 */
import { type Draft, note, type Place } from "../draft.ts";
import type { GdnsdMap } from "./maps.ts";
import type { Choice, Lines, Member, Stage } from "./sets.ts";

/** The resource that they belong to, for notes. */
export interface Whole {
  readonly draft: Draft;
  readonly name: string;
  readonly at: Place;
}

/** The same stages, each with the resource that they come from. */
export function linesFrom(source: string, lines: Lines): Lines {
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

/** One after the other. The rows are those of the map that one of them uses. */
export function joined(whole: Whole, parts: readonly Lines[]): Pick<Lines, "map" | "rows"> {
  const map = parts.find((part) => part.map !== null)?.map ?? null;
  const locations = map === null ? ["default"] : [...map.rows.keys()];
  const rows = locations.map((location): [string, readonly Stage[]] => [
    location,
    rowAt(whole, parts, map, location),
  ]);
  return { map, rows: new Map(rows) };
}

/** What parts give to the clients of a row, one after the other. */
export function rowAt(
  { draft, name, at }: Whole,
  parts: readonly Lines[],
  map: GdnsdMap | null,
  location: string,
): readonly Stage[] {
  return parts.flatMap((part) => {
    if (part.map === map) return part.rows.get(location)!;
    if (part.map !== null) {
      const text = `resource ${name} uses two maps, but a policy has one: all clients get the default of map ${part.map.id}`;
      note(draft, at, text);
    }
    return part.rows.get("default")!;
  });
}

/** The same stage of all datacenters is one, whose members are chosen by distance. */
export function nearStages(
  whole: Whole,
  near: readonly (readonly [string, Lines])[],
  map: GdnsdMap,
  location: string,
): readonly Stage[] {
  const { draft, name, at } = whole;
  const columns = near.map(([datacenter, lines]) => ({
    datacenter,
    stages: rowAt(whole, [lines], map, location),
  }));
  const stagesOfAll = columns.flatMap(({ stages }) => stages);
  if (stagesOfAll.some(({ minUpRatio }) => minUpRatio !== undefined)) {
    const text = `up_thresh of ${name} is not mapped where datacenters are ordered by distance`;
    note(draft, at, `${text}: a datacenter serves as long as one of its addresses is up`);
  }
  const depth = Math.max(0, ...columns.map(({ stages }) => stages.length));
  if (depth > 1) {
    const text = `${name} now fails over to the next datacenter before it fails over inside a datacenter`;
    note(draft, at, text);
  }
  return Array.from({ length: depth }, (_, i) => {
    const parts = columns.flatMap(({ datacenter, stages }) => {
      const stage = stages[i];
      return stage === undefined ? [] : [{ datacenter, stage }];
    });
    const stages = parts.map(({ stage }) => stage);
    if (new Set(stages.filter(hasChoice).map(({ choice }) => choice)).size > 1) {
      const text = `the datacenters of ${name} choose addresses in different ways, but are ordered by distance`;
      note(draft, at, `${text}: all now use the method of the one with the fewest addresses`);
    }
    const probes = stages[0]!.probes.filter((one) => stages.every((s) => s.probes.includes(one)));
    if (stages.some((stage) => stage.probes.length > probes.length)) {
      const text = `service types of ${name} that only some datacenters have are not mapped`;
      note(draft, at, text);
    }
    const members = parts.flatMap(({ datacenter, stage }) =>
      stage.members.map(
        (one): Member => ({ ...one, id: `${datacenter}-${one.id}`, place: datacenter }),
      ),
    );
    return {
      place: null,
      name: i === 0 ? name : `${name}-${i + 1}`,
      members,
      probes,
      ttlSecs: Math.min(...stages.map(({ ttlSecs }) => ttlSecs)),
      choice: choiceOf(stages),
    };
  });
}

/** One way to choose for stages that may have several; `one` wins, since it gives the least. */
export function choiceOf(stages: readonly Stage[]): Choice {
  const choices = new Set(stages.filter(hasChoice).map(({ choice }) => choice));
  return choices.has("one") ? "one" : choices.has("each") ? "each" : "all";
}

/** Whether there are two members for one kind of answer at one place. */
export function hasChoice({ members }: Stage): boolean {
  const kinds = members.flatMap((one) =>
    (["v4", "v6", "target"] as const)
      .filter((kind) => one[kind] !== undefined)
      .map((kind) => `${kind} ${one.place ?? ""}`),
  );
  return new Set(kinds).size < kinds.length;
}
