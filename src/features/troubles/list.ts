// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the list of troubles from the symptoms. A symptom is one finding about one subject, such
 * as a POP that is down. A trouble is an entry for the operator, with title, effect and advice.
 * Many symptoms of one kind become one trouble, so the list stays short.
 */
import { type KindRow, severities, troubleKinds } from "../../state/documents/trouble-kinds.ts";
import { type DatedSymptom, type SymptomsByKind, symptomToId } from "./onsets.ts";
import type { Clients, Subject, Trouble } from "./schemas.ts";

export interface ListOptions {
  readonly server: string;
  /** UNIX time in milliseconds. */
  readonly nowMs: number;
  /** Limits the list to the zones that the caller may read; null for all troubles. */
  readonly mayRead: ((zone: string) => boolean) | null;
  /**
   * Returns the clients that `noted`, which are symptoms of one kind, affect; null if that kind
   * does not concern steering.
   */
  readonly clientsOf: (noted: readonly DatedSymptom[]) => Generator<void, Clients | null>;
}

/** More symptoms of one kind than this are merged into one trouble. */
const SINGLE_MAX = 2;
/** The most examples, details or names that one trouble lists. */
export const NAMED_MAX = 5;
/** Characters of one detail. */
const DETAIL_MAX = 500;

/** Returns the troubles, the most severe first. It yields only to let the caller pause. */
export function* listTroubles(
  symptomsByKind: SymptomsByKind,
  options: ListOptions,
): Generator<void, Trouble[]> {
  const troubles: Trouble[] = [];
  // `row` has the severity and the texts of a kind.
  for (const [kind, row] of troubleKinds) {
    const shown: DatedSymptom[] = [];
    for (const noted of symptomsByKind.get(kind)?.values() ?? []) {
      if (!hasLasted(noted, options.nowMs)) continue;
      // An overloaded POP is not also shown as full. It still has both symptoms, so that "full"
      // shows at once when the overload ends, and need not last its `afterSecs` again.
      const overloaded =
        kind === "pop-full" && symptomsByKind.get("pop-overloaded")?.get(noted.symptom.subject);
      if (overloaded && hasLasted(overloaded, options.nowMs)) continue;
      if (yield* isShown(noted, row, options)) shown.push(noted);
    }

    // `many` is the title for several subjects. A kind without one is never merged.
    const isGroup = shown.length > SINGLE_MAX && row.many !== undefined;
    for (const group of isGroup ? [shown] : shown.map((noted) => [noted])) {
      const clients = yield* options.clientsOf(group);
      troubles.push(buildTrouble(group, row, clients, options));
    }
  }

  return troubles.sort((a, b) => severities.indexOf(a.severity) - severities.indexOf(b.severity));
}

/** Some kinds count as a trouble only after `afterSecs`. */
function hasLasted({ symptom, onset }: DatedSymptom, nowMs: number): boolean {
  const { afterSecs } = troubleKinds.get(symptom.kind)!;
  return afterSecs === undefined || nowMs - onset.sinceMs >= 1000 * afterSecs;
}

/**
 * A caller that is limited to zones sees the troubles of those zones, and policies that are down
 * and steer names in them. Others see everything.
 */
function* isShown(
  noted: DatedSymptom,
  row: KindRow,
  options: ListOptions,
): Generator<void, boolean> {
  const { mayRead, clientsOf } = options;
  if (mayRead === null) return true;
  yield;
  if (row.of === "zone") return mayRead(noted.symptom.subject);
  return noted.symptom.kind === "policy-down" && ((yield* clientsOf([noted]))?.nameCount ?? 0) > 0;
}

function buildTrouble(
  group: readonly DatedSymptom[],
  row: KindRow,
  clients: Clients | null,
  { server }: ListOptions,
): Trouble {
  // The oldest symptom stands for the group.
  const { symptom, onset } = group.reduce((a, b) => (b.onset.sinceMs < a.onset.sinceMs ? b : a));
  const isSingle = group.length === 1;
  const subject = parseSubject(row, symptom.subject, server);
  const count = group.reduce((sum, noted) => sum + (noted.symptom.figures?.count ?? 0), 0);
  // For the placeholders of the title. `count` sums the symptoms' own figure, and `n` is the number
  // of symptoms.
  const values = {
    ...symptom.figures,
    count,
    n: group.length,
    id: formatSubjectName(row, subject),
  };

  // A policy that steers no name is used only by other policies, or not at all, so its trouble is
  // only a warning.
  const isUnused = row.of === "policy" && clients?.nameCount === 0;
  const severity = isUnused ? "warning" : row.severity;
  const examples = (isSingle ? [] : group.slice(0, NAMED_MAX)).map(({ symptom: example }) => ({
    subject: parseSubject(row, example.subject, server),
    detail: shortenDetail(example.details[0] ?? ""),
  }));

  return {
    id: isSingle ? symptomToId(symptom) : `${symptom.kind}:*`,
    kind: symptom.kind,
    severity: group.some((noted) => noted.symptom.isCritical) ? "critical" : severity,
    subject: isSingle ? subject : { kind: row.of ?? "server", id: "" },
    title: fillTitle(isSingle ? row.title : row.many!, values),
    details: isSingle ? limitDetails(symptom.details) : [],
    since: new Date(onset.sinceMs).toISOString(),
    isSinceKnown: onset.isKnown,
    count: group.length,
    examples,
    effect: group.find((noted) => noted.symptom.effect)?.symptom.effect ?? row.effect,
    clients,
    advice: row.advice,
  };
}

/**
 * Returns what a symptom is about. For most kinds the row decides that, and an empty id means this
 * server. The subject of a forced state is `pop:ID`, `pool:ID`, an endpoint (which has a slash), or
 * the server.
 */
function parseSubject({ of: kind = "server" }: KindRow, id: string, server: string): Subject {
  if (kind !== "forced") return { kind, id: kind === "server" && id === "" ? server : id };
  const [, scope, scopedId] = /^(pop|pool):(.*)$/s.exec(id) ?? [];
  if (scope !== undefined) return { kind: scope, id: scopedId! };
  return id.includes("/") ? { kind: "endpoint", id } : { kind: "server", id: server };
}

const NOUNS: Readonly<Record<string, string>> = {
  pop: "POP",
  pool: "Pool",
  endpoint: "Endpoint",
  server: "Server",
};

function formatSubjectName(row: KindRow, { kind, id }: Subject): string {
  if (row.of === "forced") return `${NOUNS[kind]} ${id}`;
  // Removes the final dot, except from the root.
  if (kind === "zone") return id.replace(/(?<=.)\.$/, "");
  return id;
}

/** Replaces each `{key}` of a title. Numbers get thousands separators. */
function fillTitle(title: string, values: Readonly<Record<string, string | number>>): string {
  return title.replace(/\{(\w+)\}/g, (_, key: string) =>
    // Not toLocaleString, which loads megabytes of tables.
    key === "id" ? String(values[key]) : String(values[key]).replace(/\B(?=(\d{3})+$)/g, ","),
  );
}

function limitDetails(details: readonly string[]): readonly string[] {
  const rest = details.length - NAMED_MAX;
  return [
    ...details.slice(0, NAMED_MAX).map(shortenDetail),
    ...(rest > 0 ? [`and ${rest} more`] : []),
  ];
}

const shortenDetail = (text: string): string =>
  text.length <= DETAIL_MAX ? text : `${text.slice(0, DETAIL_MAX).toWellFormed()}…`;
