// SPDX-License-Identifier: Apache-2.0
/**
 * Defines an "order": an operator's command that drains a subject, forces it up or down, or ends
 * such a forced state. The subject is a POP, pool, endpoint or machine. This file also writes the
 * texts about orders for buttons and messages.
 */
import { normaliseAddress } from "../../../base/common/address.ts";
import type { ForcedResult, ForcedStatus } from "../../../state/documents/documents.ts";
import { capitalised, countText, shorten } from "../parts/words.ts";

/**
 * `auto` ends the subject's forced state, and `undrain` the drains of a machine's endpoints.
 * `resume` lets endpoints return that are held back after a failure.
 */
export type Action = "drain" | "undrain" | "down" | "up" | "auto" | "resume";

export interface Order {
  readonly action: Action;
  /**
   * The query parameters that affect the outcome, such as the duration. The reason is separate, so
   * that typing it needs no new preview.
   */
  readonly terms: Readonly<Record<string, string>>;
  readonly reason: string;
}

const NAME_MAX = 48;

/**
 * A machine is named by its IP address. It means its endpoints in all pools, and has no forced
 * state of its own.
 */
export const isMachine = (subject: string): boolean => normaliseAddress(subject) !== null;

export function describeSubject(subject: string): string {
  const [, scope, id = subject] = /^(pop|pool):(.*)$/.exec(subject) ?? [];
  if (subject === "server") return "this server";
  if (isMachine(subject)) return `machine ${subject}`;
  return `${scope === "pop" ? "POP" : (scope ?? "endpoint")} ${shorten(id, NAME_MAX)}`;
}

export const STATE_WORDS = { draining: "drained", down: "forced down", up: "forced up" } as const;

/**
 * Finds the state that a command (source "verb") has forced on the subject itself. The console can
 * end only such a state.
 */
export function findOwnForcedState(
  states: readonly ForcedStatus[],
  subject: string,
): ForcedStatus | undefined {
  return states.find((state) => state.subject === subject && state.source === "verb");
}

export function actionText(action: Action, ownForced: ForcedStatus | undefined): string {
  if (action === "undrain") return "End drain";
  if (action !== "auto") {
    return { drain: "Drain", down: "Force down", up: "Force up", resume: "Resume" }[action];
  }
  if (ownForced === undefined) return "End forced state";
  return ownForced.state === "draining" ? "End drain" : `End forced ${ownForced.state}`;
}

export const endsState = (action: Action): boolean => action === "auto" || action === "undrain";

export function orderText(
  action: Action,
  ownForced: ForcedStatus | undefined,
  subject: string,
): string {
  return `${actionText(action, ownForced)}${endsState(action) ? " of" : ""} ${describeSubject(subject)}`;
}

export const ACTION_HINTS: Readonly<Record<Action, string>> = {
  drain: "It gets no new clients, unless nothing else is left for them.",
  undrain: "The probes decide again.",
  down: "It gets no clients at all, even if its probes pass.",
  up: "It gets clients, even if its probes fail.",
  auto: "The probes decide again.",
  resume: "Endpoints that are held back after a failure get their clients again.",
};

export function buildRestoringOrder(former: ForcedStatus | undefined, nowMs: number): Order {
  if (former === undefined || (former.until !== null && Date.parse(former.until) <= nowMs)) {
    return { action: "auto", terms: {}, reason: "" };
  }

  const { state, since, until, emptyAt, reason } = former;
  // A drain took from `since` to `emptyAt`, when its last clients leave. Without `emptyAt` this is
  // NaN, and is not used.
  const minutes = (Date.parse(emptyAt ?? "") - Date.parse(since ?? "")) / 60_000;
  // Percent per minute, within the limits of the API.
  const rate = Math.min(100, Math.max(0.1, 100 / Math.max(0, minutes)));
  const pace: Order["terms"] = emptyAt ? { rate: `${Number(rate.toFixed(3))}%/min`, emptyAt } : {};
  // With `replace`, the expiry and reason of the present state are discarded, and not kept.
  const terms = { replace: "true", ...(until === null ? {} : { until }), ...pace };
  return { action: state === "draining" ? "drain" : state, terms, reason };
}

/**
 * Compares two forced states. The number of endpoints is ignored, because it depends on other
 * states.
 */
export function isSameState(a?: ForcedStatus | null, b?: ForcedStatus | null): boolean {
  const keys = ["state", "source", "author", "reason", "since", "until"] as const;
  return keys.every((key) => a?.[key] === b?.[key]);
}

export function describeForcedAuthor({ source, author }: ForcedStatus): string {
  const namesBySource = {
    configuration: "the configuration",
    agent: "its agent",
    discovery: "its source",
  };
  return source === "verb" ? author : namesBySource[source];
}

const CHANGES_MAX = 3;

export function changesText(
  before: readonly ForcedStatus[],
  after: readonly ForcedStatus[],
): string {
  // Both maps always exist; the type checker cannot see that.
  const [beforeBySubject, afterBySubject] = [before, after].map(
    (states) => new Map(states.map((state) => [state.subject, state])),
  );
  const begun = after
    .filter((state) => !isSameState(state, beforeBySubject!.get(state.subject)))
    .map(
      (state) =>
        `${describeSubject(state.subject)} was ${STATE_WORDS[state.state]} by ${describeForcedAuthor(state)}`,
    );
  const ended = before
    .filter(({ subject }) => !afterBySubject!.has(subject))
    .map((state) => `${describeSubject(state.subject)} is no longer ${STATE_WORDS[state.state]}`);

  const changes = [...begun, ...ended];
  const more = changes.length - CHANGES_MAX;
  const shown = [
    ...changes.slice(0, CHANGES_MAX),
    ...(more > 0 ? [countText(more, "more change")] : []),
  ];
  return `Meanwhile ${shown.join("; ") || "the forced states have changed"}.`;
}

export function doneText(action: Action, former: ForcedStatus | undefined, result: ForcedResult) {
  // `shared` is whether all servers of the cluster have the change; undefined without a cluster.
  const { saved, shared, warnings } = result;
  const sentences = [
    describeResultingState(action, former, result),
    shared === true ? "This applies to all servers." : "",
    shared === false ? "Not all servers have this change." : "",
    saved ? "" : "It could not be saved, so a restart of the server loses it.",
    ...warnings.map(warningToSentence),
  ];
  return sentences.filter((sentence) => sentence !== "").join(" ");
}

/**
 * `former` is the subject's forced state before the order, and `forced` the one after it.
 * `byProbes` is true if no forced state applies to any of its endpoints now, not even that of
 * another subject.
 */
function describeResultingState(
  action: Action,
  former: ForcedStatus | undefined,
  { subject, forced, byProbes }: ForcedResult,
): string {
  const name = capitalised(describeSubject(subject));
  if (action === "resume") return "";

  if (forced !== null) {
    const isGradual = Date.parse(forced?.emptyAt ?? "") > Date.parse(forced?.since ?? "");
    const by = forced.source === "verb" ? "" : ` by ${describeForcedAuthor(forced)}`;
    return `${name} is ${isGradual ? "being " : ""}${STATE_WORDS[forced.state]}${by}.`;
  }
  if (!byProbes) return `${name} has no forced state of its own any more.`;

  const ended = action === "undrain" ? "draining" : former?.state;
  return `${name} is no longer ${ended ? STATE_WORDS[ended] : "forced"}.`;
}

/**
 * Turns a warning of the API into a sentence. Only known first words are capitalised, so that ids
 * keep their case.
 */
export const warningToSentence = (text: string): string =>
  `${/^(this|the|no|and) /.test(text) ? capitalised(text) : text}.`;
