// SPDX-License-Identifier: Apache-2.0
/**
 * The views of a named.conf. A server of ours has one, so each becomes a configuration of its own.
 *
 * Invariant
 *   never-wider  A view that not all clients see listens on loopback only. The operator opens it, together with
 *       the firewall that has its condition (docs/migrate.md).
 */
import { type Draft, ImportError, note, wireName } from "../draft.ts";
import { isNo, VIEW_LISTS } from "./clients.ts";
import { type BindLists, isOpen } from "./lists.ts";
import { blockOf, find, keyword, listText, type Statement, wordOf } from "./text.ts";

export interface View {
  readonly name: string;
  readonly statements: readonly Statement[];
  /** Its number, from 1, if it is not for all clients. */
  readonly apart?: number;
  readonly audience?: Statement | null;
  /** The views whose zones are reported as lost. */
  readonly others?: readonly View[];
}

/** The view of number n listens on this port plus n. */
const PORT_BASE = 5300;

/** BIND's name for the only view of a file that has none. */
const IMPLICIT = "_default";

const nameOf = ({ parts }: Statement): string => wordOf(parts[1]);
const zonesIn = (view: Statement) => blockOf(view).filter((one) => keyword(one) === "zone");
const isInternet = ({ parts }: Statement): boolean =>
  (wordOf(parts[2]).toLowerCase() || "in") === "in";

/** `wanted` not given: the first view that all clients see. It is empty if there is none. */
export function viewOf(
  draft: Draft,
  statements: readonly Statement[],
  lists: BindLists,
  wanted?: string,
): View {
  const all = statements.filter((one) => keyword(one) === "view");
  if (all.length === 0 && wanted === IMPLICIT) return implicitView(draft, statements, lists);
  const views = all.filter(isInternet);
  const open = views.find((view) => conditionsOf(view, lists).length === 0);
  const shown = wanted === undefined ? open : views.find((view) => nameOf(view) === wanted);
  if (wanted !== undefined && shown === undefined) {
    const known = views.length === 0 ? "it has no views" : `it has ${views.map(nameOf).join(", ")}`;
    throw new ImportError(
      { file: statements[0]?.at.file ?? "", line: 0 },
      `there is no view ${wanted}: ${known}`,
    );
  }
  const others: View[] = [];
  for (const view of wanted === undefined ? all : []) {
    if (view !== shown && noteOther(draft, view, lists))
      others.push({ name: nameOf(view), statements: blockOf(view) });
  }
  if (shown === undefined) return { name: IMPLICIT, statements: [], others };
  const own = blockOf(shown).map((one) => (keyword(one) === "zone" ? sharedZone(views, one) : one));
  if (shown === open) return { name: nameOf(shown), statements: own, others };
  const apart = 1 + views.indexOf(shown);
  const before = views.slice(0, apart - 1).map(nameOf);
  const rest = before.length === 0 ? [] : `not the clients of ${before.join(", ")}`;
  const conditions = [conditionsOf(shown, lists), rest].flat().join("; ");
  note(draft, shown.at, `view ${wanted} ${apartText(apart)}: ${conditions}`);
  return { name: nameOf(shown), statements: own, apart, audience: find([own], "match-clients") };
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
  `listens on loopback, port ${PORT_BASE + number}, until a firewall has its condition`;

export function setApart(draft: Draft, number: number): void {
  draft.listen.push(`127.0.0.1:${PORT_BASE + number}`);
  draft.node.set("state", `./state-${number}`).set("api", "off");
}

/** Returns whether its zones count as lost. */
function noteOther(draft: Draft, view: Statement, lists: BindLists): boolean {
  const title = `view ${nameOf(view)} is not mapped`;
  if (!isInternet(view)) {
    note(draft, view.at, `${title}: class ${wordOf(view.parts[2]).toLowerCase()}`);
    return false;
  }
  if (conditionsOf(view, lists).some((one) => /^match-clients \{ none; \}$/i.test(one))) {
    note(draft, view.at, `${title}: no client sees it`, { kind: "none" });
    return false;
  }
  const why =
    conditionsOf(view, lists).length === 0
      ? "only the first view that is open to all clients is converted by default"
      : "it is only for some clients";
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

function conditionsOf(view: Statement, lists: BindLists): readonly string[] {
  const own = [blockOf(view)];
  const recursive = find(own, "match-recursive-only");
  const limits = VIEW_LISTS.flatMap((name) => find(own, name) ?? []).filter(
    (one) => !isOpen(lists, one),
  );
  if (recursive !== null && !isNo(wordOf(recursive.parts[1]))) limits.push(recursive);
  return limits.map((one) => `${keyword(one)} ${listText(one)}`);
}

/** With `in-view`, the statement of that view. */
function sharedZone(views: readonly Statement[], zone: Statement): Statement {
  const home = wordOf(find([blockOf(zone)], "in-view")?.parts[1]);
  const zones = views.filter((view) => nameOf(view) === home).flatMap(zonesIn);
  const found = zones.find((one) => wireName(nameOf(one)) === wireName(nameOf(zone)));
  if (found === undefined) return zone;
  // It keeps the limits of its own view.
  const outer = blockOf(views.find((view) => nameOf(view) === home)!).filter(
    (one) => keyword(one).startsWith("allow-") && !/recursion|cache/.test(keyword(one)),
  );
  return { ...found, parts: [...found.parts.slice(0, -1), [...outer, ...blockOf(found)]] };
}
