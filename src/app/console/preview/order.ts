// SPDX-License-Identifier: Apache-2.0
/** Orders that force a state or end it, and the words about them. */
import { normaliseAddress } from "../../../base/common/address.ts";
import type { ForcedResult, ForcedStatus } from "../../../state/documents/documents.ts";
import { capitalised, countText, shorten } from "../parts/words.ts";

export type Action = "drain" | "undrain" | "down" | "up" | "auto" | "resume";

export interface Order {
  readonly action: Action;
  /** Query parameters that decide what happens; the reason does not. */
  readonly terms: Readonly<Record<string, string>>;
  readonly reason: string;
}

const NAME_MAX = 48;

/** An address stands for its endpoints in all pools, and has no state of its own. */
export const isMachine = (subject: string): boolean => normaliseAddress(subject) !== null;

/** `POP fra`, `pool www`, `endpoint www/fra1`, `machine 192.0.2.1`. */
export function nameOf(subject: string): string {
  const [, scope, id = subject] = /^(pop|pool):(.*)$/.exec(subject) ?? [];
  if (subject === "server") return "this server";
  if (isMachine(subject)) return `machine ${subject}`;
  return `${scope === "pop" ? "POP" : (scope ?? "endpoint")} ${shorten(id, NAME_MAX)}`;
}

export const STATE_WORDS = { draining: "drained", down: "forced down", up: "forced up" } as const;

/** The state that a command has given to the subject itself: only that can be ended here. */
export function ownState(all: readonly ForcedStatus[], subject: string): ForcedStatus | undefined {
  return all.find((one) => one.subject === subject && one.source === "verb");
}

export function actionText(action: Action, own: ForcedStatus | undefined): string {
  if (action === "undrain") return "End drain";
  if (action !== "auto") {
    return { drain: "Drain", down: "Force down", up: "Force up", resume: "Resume" }[action];
  }
  if (own === undefined) return "End forced state";
  return own.state === "draining" ? "End drain" : `End forced ${own.state}`;
}

export const endsState = (action: Action): boolean => action === "auto" || action === "undrain";

/** `Drain POP fra`, `End drain of POP fra`. */
export function orderText(action: Action, own: ForcedStatus | undefined, subject: string): string {
  return `${actionText(action, own)}${endsState(action) ? " of" : ""} ${nameOf(subject)}`;
}

export const ACTION_HINTS: Readonly<Record<Action, string>> = {
  drain: "It gets no new clients, unless nothing else is left for them.",
  undrain: "The probes decide again.",
  down: "It gets no clients at all, even if its probes pass.",
  up: "It gets clients, even if its probes fail.",
  auto: "The probes decide again.",
  resume: "Endpoints that are held back after a failure get their clients again.",
};

/** The order that brings back a state, with its end, its reason and its pace. */
export function restoring(former: ForcedStatus | undefined, nowMs: number): Order {
  if (former === undefined || (former.until !== null && Date.parse(former.until) <= nowMs)) {
    return { action: "auto", terms: {}, reason: "" };
  }
  const { state, since, until, emptyAt, reason } = former;
  const minutes = (Date.parse(emptyAt ?? "") - Date.parse(since ?? "")) / 60_000;
  // The limits are those of the API.
  const rate = Math.min(100, Math.max(0.1, 100 / Math.max(0, minutes)));
  const pace: Order["terms"] = emptyAt ? { rate: `${Number(rate.toFixed(3))}%/min`, emptyAt } : {};
  const terms = { replace: "true", ...(until === null ? {} : { until }), ...pace };
  return { action: state === "draining" ? "drain" : state, terms, reason };
}

/** The number of its endpoints follows from other states. */
export function isSameState(a?: ForcedStatus | null, b?: ForcedStatus | null): boolean {
  const keys = ["state", "source", "author", "reason", "since", "until"] as const;
  return keys.every((key) => a?.[key] === b?.[key]);
}

export function authorOf({ source, author }: ForcedStatus): string {
  const others = {
    configuration: "the configuration",
    agent: "its agent",
    discovery: "its source",
  };
  return source === "verb" ? author : others[source];
}

const CHANGES_MAX = 3;

/** What others have done between two lists of forced states. */
export function changesText(
  before: readonly ForcedStatus[],
  after: readonly ForcedStatus[],
): string {
  const [old, next] = [before, after].map((all) => new Map(all.map((one) => [one.subject, one])));
  const begun = after
    .filter((one) => !isSameState(one, old!.get(one.subject)))
    .map((one) => `${nameOf(one.subject)} was ${STATE_WORDS[one.state]} by ${authorOf(one)}`);
  const ended = before
    .filter(({ subject }) => !next!.has(subject))
    .map((one) => `${nameOf(one.subject)} is no longer ${STATE_WORDS[one.state]}`);
  const all = [...begun, ...ended];
  const more = all.length - CHANGES_MAX;
  const shown = [
    ...all.slice(0, CHANGES_MAX),
    ...(more > 0 ? [countText(more, "more change")] : []),
  ];
  return `Meanwhile ${shown.join("; ") || "the forced states have changed"}.`;
}

/** What is so after an order, and what did not work. */
export function doneText(action: Action, former: ForcedStatus | undefined, result: ForcedResult) {
  const { subject, forced, byProbes, saved, shared, warnings } = result;
  const name = capitalised(nameOf(subject));
  const isLeaving = Date.parse(forced?.emptyAt ?? "") > Date.parse(forced?.since ?? "");
  const ended = action === "undrain" ? "draining" : former?.state;
  let head = `${name} is no longer ${ended ? STATE_WORDS[ended] : "forced"}.`;
  if (action === "resume") head = "";
  else if (forced !== null) {
    const by = forced.source === "verb" ? "" : ` by ${authorOf(forced)}`;
    head = `${name} is ${isLeaving ? "being " : ""}${STATE_WORDS[forced.state]}${by}.`;
  } else if (!byProbes) head = `${name} has no forced state of its own any more.`;
  const parts = [
    head,
    shared === true ? "This applies to all servers." : "",
    shared === false ? "Not all servers have this change." : "",
    saved ? "" : "It could not be saved, so a restart of the server loses it.",
    ...warnings.map(sentenceOf),
  ];
  return parts.filter((one) => one !== "").join(" ");
}

/** Of a warning of the API. Ids at its start keep their case. */
export const sentenceOf = (text: string): string =>
  `${/^(this|the|no|and) /.test(text) ? capitalised(text) : text}.`;
