// SPDX-License-Identifier: Apache-2.0
/**
 * The views of a named.conf. Those for parts of the world are served together with the usual one
 * (view-zones.ts). Any other becomes a configuration of its own.
 *
 * Invariant
 *   never-wider  A view that not all clients see listens on loopback only. The operator opens it, together with
 *       the firewall that has its condition (docs/migrate.md).
 */
import { type Draft, ImportError, note, wireName } from "../draft.ts";
import { isPrivateNetwork } from "./address-classes.ts";
import { readAudiences } from "./audiences.ts";
import { isNo, VIEW_LISTS } from "./clients.ts";
import { type GeoViews, sortViews } from "./geo-views.ts";
import { type BindLists, isOpen } from "./lists.ts";
import { createListReader, listLeaves } from "./match.ts";
import { blockOf, find, keyword, listText, type Statement, wordOf } from "./text.ts";

export interface View {
  readonly name: string;
  readonly statements: readonly Statement[];
  /** Its number, from 1, if it is not for all clients. */
  readonly apart?: number;
  readonly audience?: Statement | null;
  /** The views whose zones are reported as lost. */
  readonly others?: readonly View[];
  /** By zone with `in-view`: the name of that view. */
  readonly homes?: ReadonlyMap<Statement, string>;
  /** With the views that are served together with this one. */
  readonly geo?: GeoViews & { readonly others: readonly View[] };
}

export interface ViewRequest {
  /** Not given: the view of the public. It is empty if there is none. */
  readonly wanted: string | undefined;
  /** The folder of the databases for `geoip`. */
  readonly databases: string;
}

/** The view of number n listens on this port plus n. */
const PORT_BASE = 5300;

/** BIND's name for the only view of a file that has none. */
const IMPLICIT = "_default";

const nameOf = ({ parts }: Statement): string => wordOf(parts[1]);
const zonesIn = (view: Statement) => blockOf(view).filter((one) => keyword(one) === "zone");
const isInternet = ({ parts }: Statement): boolean =>
  (wordOf(parts[2]).toLowerCase() || "in") === "in";

export function viewOf(
  draft: Draft,
  statements: readonly Statement[],
  lists: BindLists,
  { wanted, databases }: ViewRequest,
): View {
  const all = statements.filter((one) => keyword(one) === "view");
  if (all.length === 0 && wanted === IMPLICIT) return implicitView(draft, statements, lists);
  const views = all.filter(isInternet);
  const byClient = views.filter(
    (view) => conditionsOf(view, lists, ["match-destinations"]).length === 0,
  );
  const audiences = readAudiences(byClient, lists);
  const found = byClient[audiences.usual];
  const usual = found && !isBehindPublicView(views, found, lists) ? found : undefined;
  const shown = wanted === undefined ? usual : views.find((view) => nameOf(view) === wanted);
  if (wanted !== undefined && shown === undefined) {
    const known = views.length === 0 ? "it has no views" : `it has ${views.map(nameOf).join(", ")}`;
    throw new ImportError(
      { file: statements[0]?.at.file ?? "", line: 0 },
      `there is no view ${wanted}: ${known}`,
    );
  }
  if (wanted !== undefined) return openWanted(draft, views, shown!, { lists, usual });

  const { geo = null, guards = new Map() } = usual ? sortViews(draft, audiences, databases) : {};
  const isAfterOpen = usual !== undefined && conditionsOf(usual, lists).length === 0;
  const others: View[] = [];
  for (const view of all) {
    if (view === usual || geo?.views.includes(view)) continue;
    if (noteOther(draft, view, lists, { isAfterOpen, guard: guards.get(view) }))
      others.push({ name: nameOf(view), statements: blockOf(view) });
  }
  if (usual === undefined) return { name: IMPLICIT, statements: [], others };
  if (geo === null) return { ...readView(views, usual), others };

  const geographic = geo.views.slice(1).map((view) => readView(views, view));
  return { ...readView(views, usual), others, geo: { ...geo, others: geographic } };
}

/**
 * Whether an earlier view takes all clients that ask a public address. The view after it is then for the other
 * addresses, which may be internal ones.
 */
function isBehindPublicView(
  views: readonly Statement[],
  view: Statement,
  lists: BindLists,
): boolean {
  const readList = createListReader(lists);
  return views.slice(0, views.indexOf(view)).some((earlier) => {
    const destinations = find([blockOf(earlier)], "match-destinations");
    if (destinations === null || conditionsOf(earlier, lists).length !== 1) return false;
    if (isOpen(lists, destinations)) return false;

    return listLeaves(readList(destinations), true).some(
      (leaf) => leaf.kind === "networks" && !leaf.prefixes.every(isPrivateNetwork),
    );
  });
}

function readView(views: readonly Statement[], view: Statement): View {
  const homes = new Map<Statement, string>();
  const statements = blockOf(view).map((written) => {
    const zone = keyword(written) === "zone" ? sharedZone(views, written) : written;
    if (zone !== written) homes.set(zone, findHome(written));
    return zone;
  });
  return { name: nameOf(view), statements, homes };
}

/** The view that `--view` names, by itself. */
function openWanted(
  draft: Draft,
  views: readonly Statement[],
  shown: Statement,
  { lists, usual }: { readonly lists: BindLists; readonly usual: Statement | undefined },
): View {
  const view = readView(views, shown);
  const own = conditionsOf(shown, lists);
  if (shown === usual && own.length === 0) return view;

  const apart = 1 + views.indexOf(shown);
  const before = views.slice(0, apart - 1).map(nameOf);
  const rest = before.length === 0 ? [] : `exclude the clients of ${before.join(", ")}`;
  note(draft, shown.at, `view ${view.name} ${apartText(apart)}: ${[own, rest].flat().join("; ")}`);
  return { ...view, apart, audience: find([view.statements], "match-clients") };
}

/** A server that answers only some clients is like a view with that condition. */
function implicitView(draft: Draft, statements: readonly Statement[], lists: BindLists): View {
  const options = statements.filter((one) => keyword(one) === "options").map(blockOf);
  const audience = find(options, "allow-query");
  if (audience === null || isOpen(lists, audience)) return { name: IMPLICIT, statements: [] };
  const text = `view ${IMPLICIT} ${apartText(1)}: allow-query ${listText(audience)}`;
  note(draft, audience.at, text);
  return { name: IMPLICIT, statements: [], apart: 1, audience };
}

const apartText = (number: number): string =>
  `listens on loopback, port ${PORT_BASE + number}, until you restrict its clients with a firewall`;

export function setApart(draft: Draft, number: number): void {
  draft.listen.push(`127.0.0.1:${PORT_BASE + number}`);
  draft.node.set("state", `./state-${number}`).set("api", "off");
}

interface Standing {
  /** The usual view has no condition. */
  readonly isAfterOpen: boolean;
  readonly guard: string | undefined;
}

/** Returns whether its zones count as lost. */
function noteOther(
  draft: Draft,
  view: Statement,
  lists: BindLists,
  { isAfterOpen, guard }: Standing,
): boolean {
  const title = `view ${nameOf(view)} is not mapped`;
  if (!isInternet(view)) {
    note(draft, view.at, `${title}: class ${wordOf(view.parts[2]).toLowerCase()}`);
    return false;
  }
  const conditions = conditionsOf(view, lists);
  if (conditions.some((one) => /^match-clients \{ none; \}$/i.test(one))) {
    note(draft, view.at, `${title}: no client matches it`, { kind: "none" });
    return false;
  }
  const why =
    conditions.length === 0 && isAfterOpen
      ? "only the first view that is open to all clients is converted by default"
      : `it is only for some clients${guard === undefined ? "" : ` (${guard})`}`;
  const zones = zonesIn(view).filter(
    (one) => wordOf(find([blockOf(one)], "type")?.parts[1]) !== "hint",
  );
  note(draft, view.at, `${title}: ${why}. Convert it with --view ${nameOf(view)}`);
  for (const one of zones) {
    const zone = `${wireName(nameOf(one))} of the view ${nameOf(view)}`;
    note(draft, one.at, `zone ${zone} is left out`, { kind: "lost", zone });
  }
  return true;
}

function conditionsOf(view: Statement, lists: BindLists, names = VIEW_LISTS): readonly string[] {
  const own = [blockOf(view)];
  const recursive = find(own, "match-recursive-only");
  const limits = names
    .flatMap((name) => find(own, name) ?? [])
    .filter((one) => !isOpen(lists, one));
  if (recursive !== null && !isNo(wordOf(recursive.parts[1]))) limits.push(recursive);
  return limits.map((one) => `${keyword(one)} ${listText(one)}`);
}

const findHome = (zone: Statement): string => wordOf(find([blockOf(zone)], "in-view")?.parts[1]);

/** With `in-view`, the statement of that view. */
function sharedZone(views: readonly Statement[], zone: Statement): Statement {
  const home = findHome(zone);
  const zones = views.filter((view) => nameOf(view) === home).flatMap(zonesIn);
  const found = zones.find((one) => wireName(nameOf(one)) === wireName(nameOf(zone)));
  if (found === undefined) return zone;
  // It keeps the limits of its own view.
  const outer = blockOf(views.find((view) => nameOf(view) === home)!).filter(
    (one) => keyword(one).startsWith("allow-") && !/recursion|cache/.test(keyword(one)),
  );
  return { ...found, parts: [...found.parts.slice(0, -1), [...outer, ...blockOf(found)]] };
}
