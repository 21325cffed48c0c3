// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the view of a named.conf that is converted. By default that is the usual view: the one
 * for clients that no list names. Geographic views are served together with it (view-zones.ts). Any
 * other view needs `--view`, and becomes a configuration of its own.
 *
 * Invariant
 *   never-wider  A view that not all clients see listens on loopback only. The operator opens it, together with
 *       the firewall that has its condition (docs/migrate.md).
 */
import { type Draft, ImportError, normalizeImportedName, note } from "../draft.ts";
import { isPrivateNetwork } from "./address-classes.ts";
import { readAudiences } from "./audiences.ts";
import { isNo, VIEW_LISTS } from "./clients.ts";
import { classifyViews, type GeoViews } from "./geo-views.ts";
import { type BindLists, isOpen } from "./lists.ts";
import { createListReader, listLeaves } from "./match.ts";
import { blockOf, findStatement, keyword, printArguments, type Statement, wordOf } from "./text.ts";

export interface View {
  readonly name: string;
  readonly statements: readonly Statement[];
  /**
   * Set if the view is not for all clients, and so needs a separate server: its position in the
   * file, from 1.
   */
  readonly apart?: number;
  /**
   * The list of the clients that may reach that separate server. Null if the view has no
   * `match-clients`.
   */
  readonly audience?: Statement | null;
  /** The views whose zones are reported as lost. */
  readonly others?: readonly View[];
  /** For each zone with `in-view`, the name of the view that defines it. */
  readonly homes?: ReadonlyMap<Statement, string>;
  /** The geographic views that are served together with this one. */
  readonly geo?: GeoViews & { readonly others: readonly View[] };
}

export interface ViewRequest {
  /**
   * The argument of `--view`. Without it the usual view is chosen, or an empty one if there is
   * none.
   */
  readonly wanted: string | undefined;
  /** The folder of the databases for `geoip`. */
  readonly databases: string;
}

/** View number n listens on this port plus n. The manual gives those from 5300 to clusters and anycast. */
const PORT_BASE = 5400;

/** BIND's name for the only view of a file that has none. */
const IMPLICIT = "_default";

const nameOf = ({ parts }: Statement): string => wordOf(parts[1]);
const listZones = (view: Statement) =>
  blockOf(view).filter((statement) => keyword(statement) === "zone");
const isClassIn = ({ parts }: Statement): boolean =>
  (wordOf(parts[2]).toLowerCase() || "in") === "in";

/** Chooses the view to convert, and adds notes for the views that are left out. */
export function chooseBindView(
  draft: Draft,
  statements: readonly Statement[],
  lists: BindLists,
  { wanted, databases }: ViewRequest,
): View {
  const allViews = statements.filter((statement) => keyword(statement) === "view");
  if (allViews.length === 0 && wanted === IMPLICIT)
    return readImplicitView(draft, statements, lists);

  const views = allViews.filter(isClassIn);
  // Only a view without a restricting `match-destinations` or `match-recursive-only` can be the
  // usual one.
  const viewsByClient = views.filter(
    (view) => listConditions(view, lists, ["match-destinations"]).length === 0,
  );
  const audiences = readAudiences(viewsByClient, lists);
  // `audiences.usual` is the index of the view that a client gets if no list names it.
  const candidate = viewsByClient[audiences.usual];
  const usual = candidate && !isBehindPublicView(views, candidate, lists) ? candidate : undefined;

  const chosen = wanted === undefined ? usual : views.find((view) => nameOf(view) === wanted);
  if (wanted !== undefined && chosen === undefined) {
    const known = views.length === 0 ? "it has no views" : `it has ${views.map(nameOf).join(", ")}`;
    throw new ImportError(
      { file: statements[0]?.at.file ?? "", line: 0 },
      `there is no view ${wanted}: ${known}`,
    );
  }
  if (wanted !== undefined) return readWantedView(draft, views, chosen!, { lists, usual });

  // `geo` has the views that each serve a part of the public, the usual one first. `guards` has the
  // reason for each view that is kept private.
  const { geo = null, guards = new Map() } = usual
    ? classifyViews(draft, audiences, databases)
    : {};
  const isAfterOpen = usual !== undefined && listConditions(usual, lists).length === 0;
  const others: View[] = [];
  for (const view of allViews) {
    if (view === usual || geo?.views.includes(view)) continue;
    if (noteOmittedView(draft, view, lists, { isAfterOpen, guard: guards.get(view) }))
      others.push({ name: nameOf(view), statements: blockOf(view) });
  }

  if (usual === undefined) return { name: IMPLICIT, statements: [], others };
  if (geo === null) return { ...readView(views, usual), others };

  const geographic = geo.views.slice(1).map((view) => readView(views, view));
  return { ...readView(views, usual), others, geo: { ...geo, others: geographic } };
}

/**
 * Whether an earlier view takes all clients that query a public address of the server. The view
 * after it then serves the other addresses, which may be internal ones.
 */
function isBehindPublicView(
  views: readonly Statement[],
  view: Statement,
  lists: BindLists,
): boolean {
  const readList = createListReader(lists);
  return views.slice(0, views.indexOf(view)).some((earlier) => {
    const destinations = findStatement([blockOf(earlier)], "match-destinations");
    // Only a view whose sole condition is `match-destinations` takes all clients of an address.
    if (destinations === null || listConditions(earlier, lists).length !== 1) return false;
    if (isOpen(lists, destinations)) return false;

    // `true` lists only the tests that admit, not those that exclude.
    return listLeaves(readList(destinations), true).some(
      (leaf) => leaf.kind === "networks" && !leaf.prefixes.every(isPrivateNetwork),
    );
  });
}

/** Reads a view, and replaces each zone with `in-view` by its definition. */
function readView(views: readonly Statement[], view: Statement): View {
  const homes = new Map<Statement, string>();
  const statements = blockOf(view).map((written) => {
    const zone = keyword(written) === "zone" ? resolveInView(views, written) : written;
    if (zone !== written) homes.set(zone, findHome(written));
    return zone;
  });
  return { name: nameOf(view), statements, homes };
}

/** Reads the view that `--view` names, without any other view. */
function readWantedView(
  draft: Draft,
  views: readonly Statement[],
  wantedView: Statement,
  { lists, usual }: { readonly lists: BindLists; readonly usual: Statement | undefined },
): View {
  const view = readView(views, wantedView);
  noteSharedZones(draft, views, wantedView);
  const conditions = listConditions(wantedView, lists);
  if (wantedView === usual && conditions.length === 0) return view;

  // The view is restricted, by its own conditions or because earlier views take some clients.
  const apart = 1 + views.indexOf(wantedView);
  const earlierViews = views.slice(0, apart - 1).map(nameOf);
  const exclusion =
    earlierViews.length === 0 ? [] : `exclude the clients of ${earlierViews.join(", ")}`;
  note(
    draft,
    wantedView.at,
    `view ${view.name} ${describeSeparateServer(apart)}: ${[conditions, exclusion].flat().join("; ")}`,
  );
  return { ...view, apart, audience: findStatement([view.statements], "match-clients") };
}

/** Notes the zones that `in-view` shares between this view and another, which gets a server of its own. */
function noteSharedZones(draft: Draft, views: readonly Statement[], wantedView: Statement): void {
  for (const view of views) {
    for (const statement of listZones(view)) {
      const pair = [findHome(statement), nameOf(view)];
      if (pair[0] === "" || !pair.includes(nameOf(wantedView))) continue;

      const zone = normalizeImportedName(nameOf(statement));
      const text = `zone ${zone}: the views ${pair.join(" and ")} share it, but each server gets its own, so a change or an update reaches only one`;
      note(draft, statement.at, text, { kind: "approximated", zone });
    }
  }
}

/**
 * Handles `--view _default` for a file without views. A global `allow-query` then counts as the
 * condition of that view.
 */
function readImplicitView(draft: Draft, statements: readonly Statement[], lists: BindLists): View {
  const options = statements.filter((statement) => keyword(statement) === "options").map(blockOf);
  const audience = findStatement(options, "allow-query");
  if (audience === null || isOpen(lists, audience)) return { name: IMPLICIT, statements: [] };

  const text = `view ${IMPLICIT} ${describeSeparateServer(1)}: allow-query ${printArguments(audience)}`;
  note(draft, audience.at, text);
  return { name: IMPLICIT, statements: [], apart: 1, audience };
}

const describeSeparateServer = (number: number): string =>
  `listens on loopback, port ${PORT_BASE + number}, until you restrict its clients with a firewall`;

/**
 * Configures a separate server for a restricted view: on loopback, with its own state folder and no
 * API.
 */
export function configureSeparateServer(draft: Draft, number: number): void {
  draft.listen.push(`127.0.0.1:${PORT_BASE + number}`);
  draft.node.set("state", `./state-${number}`).set("api", "off");
}

interface OmissionReason {
  /** Whether the usual view has no condition. */
  readonly isAfterOpen: boolean;
  /** The reason why this view is kept private, if one was determined. */
  readonly guard: string | undefined;
}

/** Adds notes for a view that is not converted. Returns whether its zones count as lost. */
function noteOmittedView(
  draft: Draft,
  view: Statement,
  lists: BindLists,
  { isAfterOpen, guard }: OmissionReason,
): boolean {
  const title = `view ${nameOf(view)} is not mapped`;
  if (!isClassIn(view)) {
    note(draft, view.at, `${title}: class ${wordOf(view.parts[2]).toLowerCase()}`);
    return false;
  }

  const conditions = listConditions(view, lists);
  if (conditions.some((condition) => /^match-clients \{ none; \}$/i.test(condition))) {
    note(draft, view.at, `${title}: no client matches it`, { kind: "none" });
    return false;
  }

  const why =
    conditions.length === 0 && isAfterOpen
      ? "only the first view that is open to all clients is converted by default"
      : `it is only for some clients${guard === undefined ? "" : ` (${guard})`}`;
  const zones = listZones(view).filter(
    (zone) => wordOf(findStatement([blockOf(zone)], "type")?.parts[1]) !== "hint",
  );
  note(draft, view.at, `${title}: ${why}. Convert it with --view ${nameOf(view)}`);
  for (const zoneStatement of zones) {
    const zone = `${normalizeImportedName(nameOf(zoneStatement))} of the view ${nameOf(view)}`;
    note(draft, zoneStatement.at, `zone ${zone} is left out`, { kind: "lost", zone });
  }
  return true;
}

/**
 * Returns the text of each statement that restricts the clients of a view. `names` are the lists to
 * look at: by default `match-clients` and `match-destinations`. `match-recursive-only` always
 * counts.
 */
function listConditions(view: Statement, lists: BindLists, names = VIEW_LISTS): readonly string[] {
  const scopes = [blockOf(view)];
  const recursive = findStatement(scopes, "match-recursive-only");
  const limits = names
    .flatMap((name) => findStatement(scopes, name) ?? [])
    .filter((list) => !isOpen(lists, list));
  if (recursive !== null && !isNo(wordOf(recursive.parts[1]))) limits.push(recursive);
  return limits.map((limit) => `${keyword(limit)} ${printArguments(limit)}`);
}

/** Returns the name of the view after `in-view`, or "" for an ordinary zone. */
const findHome = (zone: Statement): string =>
  wordOf(findStatement([blockOf(zone)], "in-view")?.parts[1]);

/**
 * Resolves `in-view` to the zone's statement in that other view. Any other zone is returned
 * unchanged.
 */
function resolveInView(views: readonly Statement[], zone: Statement): Statement {
  const home = findHome(zone);
  const zones = views.filter((view) => nameOf(view) === home).flatMap(listZones);
  const definition = zones.find(
    (other) => normalizeImportedName(nameOf(other)) === normalizeImportedName(nameOf(zone)),
  );
  if (definition === undefined) return zone;

  // The zone keeps the access lists of the view that defines it.
  const viewAccessLists = blockOf(views.find((view) => nameOf(view) === home)!).filter(
    (statement) =>
      keyword(statement).startsWith("allow-") && !/recursion|cache/.test(keyword(statement)),
  );
  // The view's lists go before the zone's own statements, because the last statement of a kind
  // counts.
  return {
    ...definition,
    parts: [...definition.parts.slice(0, -1), [...viewAccessLists, ...blockOf(definition)]],
  };
}
