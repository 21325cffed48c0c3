// SPDX-License-Identifier: Apache-2.0
/** The events that charts mark: those changes of state that can explain a change of the traffic. */
import type { TransitionDocument } from "../../../state/documents/documents.ts";
import { capitalised, type Tone } from "../parts/words.ts";
import type { Range } from "./series.ts";

export interface Event {
  /** UNIX time. */
  readonly atSecs: number;
  readonly tone: Tone;
  readonly text: string;
}

/** Events that are too close to be drawn apart. */
export interface Mark {
  readonly atSecs: number;
  /** That of the worst. */
  readonly tone: Tone;
  readonly events: readonly Event[];
}

/** Of a chart. */
const MARKS_MAX = 60;
const WORST_FIRST: readonly Tone[] = ["bad", "warn", "good", ""];

type Change = Pick<TransitionDocument, "at" | "kind" | "subject" | "from" | "to" | "reason">;

/** Null for one that is not marked. */
export function eventOf(change: Change): Event | null {
  const words = wordsOf(change);
  return words && { atSecs: Date.parse(change.at) / 1000, tone: words[0], text: words[1] };
}

/** Those that `wordsOf` knows. Endpoints alone may have a megabyte of changes. */
export const EVENT_KINDS = "pop,forced,server,rollout,anycast";

function wordsOf({ kind, subject, from, to, reason }: Change): readonly [Tone, string] | null {
  switch (kind) {
    case "pop":
      // Each start has the first, and a drain has a mark of its own.
      if ((from === "unknown" && to === "up") || to === "draining") return null;
      return [to === "up" ? "good" : to === "down" ? "bad" : "warn", `POP ${subject} is ${to}`];
    case "forced": {
      const name = subject.replace(/^pop:/, "POP ").replace(/^pool:/, "pool ");
      if (to === "auto")
        return ["", from === "draining" ? `Drain of ${name} ends` : `Forced state of ${name} ends`];
      return [
        "warn",
        to === "draining" ? `Drain of ${name} begins` : `Forced state of ${name}: ${to}`,
      ];
    }
    case "server":
      if (from === "stopped") return ["", "The server starts"];
      if (to === "stopped") return ["warn", "The server stops"];
      if (subject === "configuration" && to === "loaded")
        return ["", `New configuration: ${reason}`];
      if (to === "too many") return ["bad", "Overload: queries are dropped"];
      if (from === "too many") return ["good", "The overload ends"];
      return [to === "refused" ? "bad" : "", `${capitalised(subject || "new data")}: ${to}`];
    case "rollout":
      return [to === "withdrawn" ? "warn" : "", `Rollout of ${subject}: ${to}`];
    case "anycast":
      return [to === "announced" ? "good" : "warn", `Anycast: ${to}`];
    default:
      return null;
  }
}

export function marksOf(events: readonly Event[], { from, to }: Range): readonly Mark[] {
  const groups: Event[][] = [];
  const inside = events.filter(({ atSecs }) => atSecs >= from && atSecs <= to);
  for (const event of inside.sort((a, b) => a.atSecs - b.atSecs)) {
    const last = groups.at(-1);
    if (last && event.atSecs - last[0]!.atSecs < (to - from) / MARKS_MAX) last.push(event);
    else groups.push([event]);
  }
  return groups.map((group) => ({
    atSecs: group[0]!.atSecs,
    tone: WORST_FIRST.find((tone) => group.some((one) => one.tone === tone))!,
    events: group,
  }));
}

/** Those of the marks that a pointer at this time means; at least those of its step. */
export function eventsNear(marks: readonly Mark[], atSecs: number, range: Range, stepSecs: number) {
  const reach = Math.max((range.to - range.from) / MARKS_MAX, stepSecs);
  return marks
    .filter((one) => Math.abs(one.atSecs - atSecs) <= reach)
    .flatMap(({ events }) => events);
}
