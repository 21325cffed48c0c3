// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the events that the traffic charts mark: state transitions that can explain a change in
 * traffic, such as a drain or a failed POP. Events that are close in time share a mark.
 */
import type { TransitionDocument } from "../../../state/documents/documents.ts";
import { capitalised, type Tone } from "../parts/words.ts";
import type { Range } from "./series.ts";

export interface Event {
  /** UNIX time. */
  readonly atSecs: number;
  readonly tone: Tone;
  readonly text: string;
}

export interface Mark {
  readonly atSecs: number;
  readonly tone: Tone;
  readonly events: readonly Event[];
}

const MARKS_MAX = 60;
const WORST_FIRST: readonly Tone[] = ["bad", "warn", "good", ""];

type Change = Pick<TransitionDocument, "at" | "kind" | "subject" | "from" | "to" | "reason">;

/** Converts a state transition to an event. Returns null for one that charts do not mark. */
export function transitionToChartEvent(change: Change): Event | null {
  const description = describeChange(change);
  return (
    description && {
      atSecs: Date.parse(change.at) / 1000,
      tone: description[0],
      text: description[1],
    }
  );
}

/**
 * The kinds that `describeChange` handles. Only these are requested, because the changes of
 * endpoints alone may take a megabyte.
 */
export const EVENT_KINDS = "pop,forced,server,rollout,anycast";

function describeChange({
  kind,
  subject,
  from,
  to,
  reason,
}: Change): readonly [Tone, string] | null {
  switch (kind) {
    case "pop":
      // Every start takes POPs from unknown to up, and a drain has its own mark.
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

export function groupEventsIntoMarks(
  events: readonly Event[],
  { from, to }: Range,
): readonly Mark[] {
  const groups: Event[][] = [];
  const inside = events.filter(({ atSecs }) => atSecs >= from && atSecs <= to);
  for (const event of inside.sort((a, b) => a.atSecs - b.atSecs)) {
    const last = groups.at(-1);
    if (last && event.atSecs - last[0]!.atSecs < (to - from) / MARKS_MAX) last.push(event);
    else groups.push([event]);
  }

  return groups.map((group) => ({
    atSecs: group[0]!.atSecs,
    tone: WORST_FIRST.find((tone) => group.some((event) => event.tone === tone))!,
    events: group,
  }));
}

/**
 * Returns the events of the marks near a time: within the spacing of marks, or within one step if
 * that is longer.
 */
export function eventsNear(marks: readonly Mark[], atSecs: number, range: Range, stepSecs: number) {
  const reachSecs = Math.max((range.to - range.from) / MARKS_MAX, stepSecs);
  return marks
    .filter((mark) => Math.abs(mark.atSecs - atSecs) <= reachSecs)
    .flatMap(({ events }) => events);
}
