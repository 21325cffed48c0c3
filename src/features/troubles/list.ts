// SPDX-License-Identifier: Apache-2.0
/** Makes the list of troubles from the symptoms. Its size does not grow with their number. */
import { type KindRow, severities, troubleKinds } from "../../state/documents/trouble-kinds.ts";
import { type Book, idOf, type Noted } from "./onsets.ts";
import type { Clients, Subject, Trouble } from "./schemas.ts";

export interface ListOptions {
  readonly server: string;
  /** UNIX time in milliseconds. */
  readonly nowMs: number;
  /** Null: all troubles. */
  readonly mayRead: ((zone: string) => boolean) | null;
  /** Of symptoms of one kind; null if that kind does not concern steering. */
  readonly clientsOf: (noted: readonly Noted[]) => Generator<void, Clients | null>;
}

/** More symptoms of one kind are one trouble. */
const SINGLE_MAX = 2;
export const NAMED_MAX = 5;
/** Characters of one detail. */
const DETAIL_MAX = 500;

export function* troublesOf(book: Book, options: ListOptions): Generator<void, Trouble[]> {
  const troubles: Trouble[] = [];
  for (const [kind, row] of troubleKinds) {
    const shown: Noted[] = [];
    for (const noted of book.get(kind)?.values() ?? []) {
      if (!hasLasted(noted, options.nowMs)) continue;
      // Both are noted, so that no wait without a trouble lies between them.
      const worse = kind === "pop-full" && book.get("pop-overloaded")?.get(noted.symptom.subject);
      if (worse && hasLasted(worse, options.nowMs)) continue;
      if (yield* isShown(noted, row, options)) shown.push(noted);
    }
    const isGroup = shown.length > SINGLE_MAX && row.many !== undefined;
    for (const part of isGroup ? [shown] : shown.map((one) => [one])) {
      const clients = yield* options.clientsOf(part);
      troubles.push(troubleOf(part, row, clients, options));
    }
  }
  return troubles.sort((a, b) => severities.indexOf(a.severity) - severities.indexOf(b.severity));
}

function hasLasted({ symptom, onset }: Noted, nowMs: number): boolean {
  const { afterSecs } = troubleKinds.get(symptom.kind)!;
  return afterSecs === undefined || nowMs - onset.sinceMs >= 1000 * afterSecs;
}

/** A token with rights sees the troubles of its zones, and of the policies that steer names in them. */
function* isShown(noted: Noted, row: KindRow, options: ListOptions): Generator<void, boolean> {
  const { mayRead, clientsOf } = options;
  if (mayRead === null) return true;
  yield;
  if (row.of === "zone") return mayRead(noted.symptom.subject);
  return noted.symptom.kind === "policy-down" && ((yield* clientsOf([noted]))?.nameCount ?? 0) > 0;
}

function troubleOf(
  all: readonly Noted[],
  row: KindRow,
  clients: Clients | null,
  { server }: ListOptions,
): Trouble {
  const { symptom, onset } = all.reduce((a, b) => (b.onset.sinceMs < a.onset.sinceMs ? b : a));
  const isOne = all.length === 1;
  const subject = subjectOf(row, symptom.subject, server);
  const count = all.reduce((sum, one) => sum + (one.symptom.figures?.count ?? 0), 0);
  const values = { ...symptom.figures, count, n: all.length, id: nameOf(row, subject) };
  // Only other policies use it, or nothing does.
  const isUnused = row.of === "policy" && clients?.nameCount === 0;
  const severity = isUnused ? "warning" : row.severity;
  const examples = (isOne ? [] : all.slice(0, NAMED_MAX)).map(({ symptom: one }) => ({
    subject: subjectOf(row, one.subject, server),
    detail: shortened(one.details[0] ?? ""),
  }));
  return {
    id: isOne ? idOf(symptom) : `${symptom.kind}:*`,
    kind: symptom.kind,
    severity: all.some((one) => one.symptom.isCritical) ? "critical" : severity,
    subject: isOne ? subject : { kind: row.of ?? "server", id: "" },
    title: filled(isOne ? row.title : row.many!, values),
    details: isOne ? firstOf(symptom.details) : [],
    since: new Date(onset.sinceMs).toISOString(),
    isSinceKnown: onset.isKnown,
    count: all.length,
    examples,
    effect: all.find((one) => one.symptom.effect)?.symptom.effect ?? row.effect,
    clients,
    advice: row.advice,
  };
}

function subjectOf({ of: kind = "server" }: KindRow, id: string, server: string): Subject {
  if (kind !== "forced") return { kind, id: kind === "server" && id === "" ? server : id };
  const [, scope, own] = /^(pop|pool):(.*)$/s.exec(id) ?? [];
  if (scope !== undefined) return { kind: scope, id: own! };
  return id.includes("/") ? { kind: "endpoint", id } : { kind: "server", id: server };
}

const NOUNS: Readonly<Record<string, string>> = {
  pop: "POP",
  pool: "Pool",
  endpoint: "Endpoint",
  server: "Server",
};

function nameOf(row: KindRow, { kind, id }: Subject): string {
  if (row.of === "forced") return `${NOUNS[kind]} ${id}`;
  if (kind === "zone") return id.replace(/(?<=.)\.$/, "");
  return id;
}

function filled(title: string, values: Readonly<Record<string, string | number>>): string {
  return title.replace(/\{(\w+)\}/g, (_, key: string) =>
    // Not toLocaleString, which loads megabytes of tables.
    key === "id" ? String(values[key]) : String(values[key]).replace(/\B(?=(\d{3})+$)/g, ","),
  );
}

function firstOf(details: readonly string[]): readonly string[] {
  const rest = details.length - NAMED_MAX;
  return [...details.slice(0, NAMED_MAX).map(shortened), ...(rest > 0 ? [`and ${rest} more`] : [])];
}

const shortened = (text: string): string =>
  text.length <= DETAIL_MAX ? text : `${text.slice(0, DETAIL_MAX).toWellFormed()}…`;
