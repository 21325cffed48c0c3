// SPDX-License-Identifier: Apache-2.0
/** Finds the views that are for a part of the world, and the map that tells their clients apart. */
import { type Draft, note } from "../draft.ts";
import { type Audiences, findGuard, refusesSome } from "./audiences.ts";
import { findAccepting, findContradiction, isTooLong, listLeaves } from "./match.ts";
import { readPlaces } from "./places.ts";
import { type Statement, wordOf } from "./text.ts";
import { buildViewMap, type ViewMap } from "./view-map.ts";

export interface GeoViews {
  /** The usual view, then the others. Rows of the map have their indices. */
  readonly views: readonly Statement[];
  readonly map: ViewMap;
  /** Why some clients get another view than in BIND. */
  readonly differences: readonly string[];
}

export interface SortedViews {
  /** Null if only the usual view is public. */
  readonly geo: GeoViews | null;
  /** Why each of the others stays shut. */
  readonly guards: ReadonlyMap<Statement, string>;
}

/** A configuration has at most 8 MiB. */
const NETWORKS_MAX = 200_000;

/** For audiences that have a usual view. `folder` has the databases of BIND. */
export function sortViews(draft: Draft, audiences: Audiences, folder: string): SortedViews {
  const { views, lists, leaves, usual } = audiences;
  const { at, parts } = views[usual]!;
  const places = readPlaces(
    leaves.filter((leaf) => leaf.kind === "place"),
    folder,
  );
  if (refusesSome(audiences, places.all))
    note(
      draft,
      at,
      `clients that match no view were refused by BIND, and now get the view ${wordOf(parts[1])}`,
    );

  const guards = new Map<Statement, string>();
  for (const [i, view] of views.entries()) {
    const guard = i === usual ? null : findGuard(audiences, i, places.all);
    if (guard !== null) guards.set(view, guard);
  }
  const open = [...views.keys()].filter((i) => !guards.has(views[i]!));
  if (open.length === 1) return { geo: null, guards };

  // The clients of a view that stays shut go on to the next one, and at last to the usual one.
  const ordered = [usual, ...open.filter((i) => i !== usual)];
  const openLists = open.map((i) => lists[i]!);
  const map = buildViewMap(audiences, places, {
    names: ordered.map((i) => wordOf(views[i]!.parts[1])),
    choose: (client) => ordered.indexOf(open[findAccepting(openLists, client)] ?? usual),
  });
  if (map.networkCount > NETWORKS_MAX) {
    const why = `the views need ${map.networkCount} networks, but the limit is ${NETWORKS_MAX}; match clients by geoip country instead`;
    for (const i of ordered.slice(1)) guards.set(views[i]!, why);
    return { geo: null, guards };
  }

  if (map.hasSnapshot) {
    const text = "the map of the views has a copy of networks from the database";
    note(draft, at, `${text}: import again when the database changes`, { kind: "none" });
  }
  const differences = [
    ...places.differences,
    ...open.flatMap((i) => noteOpaque(draft, audiences, i)),
    ...open.flatMap((i) => describeContradiction(audiences, i)),
  ];
  return { geo: { views: ordered.map((i) => views[i]!), map, differences }, guards };
}

/** Gives what changes the view of ordinary clients. Keys and local networks concern the operator's own machines. */
function noteOpaque(draft: Draft, { views, lists }: Audiences, index: number): readonly string[] {
  const { at, parts } = views[index]!;
  const describe = (text: string) =>
    `view ${wordOf(parts[1])}: ${text} in match-clients is not mapped`;
  return listLeaves(lists[index]!).flatMap((leaf) => {
    if (leaf.kind === "key" || leaf.kind === "local")
      note(
        draft,
        at,
        `${describe(leaf.text)}: the view of such clients is chosen by their address alone`,
      );
    if (leaf.kind === "networks" && leaf.prefixes.some(isTooLong))
      return describe("an IPv6 network longer than /64");
    return leaf.kind === "unknown" ? describe(leaf.text) : [];
  });
}

function describeContradiction({ views, lists }: Audiences, index: number): readonly string[] {
  const network = findContradiction(lists[index]!);
  if (network === null) return [];
  return [
    `view ${wordOf(views[index]!.parts[1])}: match-clients accepts ${network} and then excludes it in a nested list. ` +
      "BIND excludes it, but the import accepts it. Remove one of the two, and import again",
  ];
}
