// SPDX-License-Identifier: Apache-2.0
/**
 * Divides the views of a named.conf into geographic views, which each serve a part of the public,
 * and views that are kept private. It also builds the map that sends each client to its geographic
 * view.
 */
import { type Draft, note } from "../draft.ts";
import { type Audiences, findReasonToKeepPrivate, refusesSomeClients } from "./audiences.ts";
import { findAcceptingList, findContradiction, isTooLong, listLeaves } from "./match.ts";
import { readPlaces } from "./places.ts";
import { type Statement, wordOf } from "./text.ts";
import { buildViewMap, type ViewMap } from "./view-map.ts";

export interface GeoViews {
  /**
   * The usual view (for clients that no list names), then the others. The rows of the map refer to
   * them by index.
   */
  readonly views: readonly Statement[];
  readonly map: ViewMap;
  /** Why some clients get another view than in BIND. */
  readonly differences: readonly string[];
}

export interface SortedViews {
  /** Null if only the usual view is public. */
  readonly geo: GeoViews | null;
  /** For each view that is kept private, the reason. */
  readonly guards: ReadonlyMap<Statement, string>;
}

/** A configuration has at most 8 MiB. */
const NETWORKS_MAX = 200_000;

/** `audiences` must have a usual view. `folder` holds BIND's GeoIP databases. */
export function classifyViews(draft: Draft, audiences: Audiences, folder: string): SortedViews {
  const { views, lists, leaves, usual } = audiences;
  const { at, parts } = views[usual]!;
  const places = readPlaces(
    leaves.filter((leaf) => leaf.kind === "place"),
    folder,
  );

  if (refusesSomeClients(audiences, places.all))
    note(
      draft,
      at,
      `clients that match no view were refused by BIND, and now get the view ${wordOf(parts[1])}`,
    );

  const guards = new Map<Statement, string>();
  for (const [i, view] of views.entries()) {
    const reason = i === usual ? null : findReasonToKeepPrivate(audiences, i, places.all);
    if (reason !== null) guards.set(view, reason);
  }

  const publicViews = [...views.keys()].filter((i) => !guards.has(views[i]!));
  if (publicViews.length === 1) return { geo: null, guards };

  // The clients of a private view fall through to the next matching view, and finally to the usual
  // one.
  const ordered = [usual, ...publicViews.filter((i) => i !== usual)];
  const publicLists = publicViews.map((i) => lists[i]!);
  const map = buildViewMap(audiences, places, {
    names: ordered.map((i) => wordOf(views[i]!.parts[1])),
    choose: (client) =>
      ordered.indexOf(publicViews[findAcceptingList(publicLists, client)] ?? usual),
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
    ...publicViews.flatMap((i) => reportUnmappedTests(draft, audiences, i)),
    ...publicViews.flatMap((i) => describeContradiction(audiences, i)),
  ];
  return { geo: { views: ordered.map((i) => views[i]!), map, differences }, guards };
}

/**
 * Describes the tests of a view that a map cannot express and that affect ordinary clients. Keys
 * and local networks affect only the operator's own machines, so they just get a note.
 */
function reportUnmappedTests(
  draft: Draft,
  { views, lists }: Audiences,
  index: number,
): readonly string[] {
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
