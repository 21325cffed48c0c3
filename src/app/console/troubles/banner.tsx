// SPDX-License-Identifier: Apache-2.0
/**
 * The banner at the top of every view. It lists the current troubles (problems that the server has
 * detected, worst first), or shows one line if there are none. It is green only if the data is
 * current and complete. It also sets the icon of the browser tab, and announces new troubles to
 * screen readers.
 */

import { useEffect, useRef, useState } from "preact/hooks";
import { describeCountedServers } from "../../../base/common/coverage-text.ts";
import { href } from "../data/address.ts";
import { useCaller } from "../data/caller.ts";
import { answeredAtMs, refreshDocuments } from "../data/documents.ts";
import { Missing } from "../parts/coverage.tsx";
import { useNow } from "../parts/values.tsx";
import { agoText } from "../parts/words.ts";
import { TROUBLES_CALL, type Trouble, type TroublesDocument, useTroubles } from "./data.ts";
import { Since, TroubleItem } from "./trouble.tsx";
import {
  announceNewTroubles,
  findSubjectPage,
  summaryText,
  troubleAnnouncementKey,
} from "./words.ts";

/** "calm" means that nothing is worse than a notice, and that the data is complete. */
type State = "critical" | "warning" | "calm" | "unknown";
/** How many troubles are listed: none, the worst few, or all. */
type Extent = "folded" | "worst" | "all";

const LISTED_MAX = { wide: 3, narrow: 1 } as const;
const NARROW = "(max-width: 30rem)";
/** How long an announcement stays in the page, so that a screen reader can read it. */
const ANNOUNCED_MS = 15_000;

/**
 * For each state: the colour of the browser tab's icon, and its symbol as a path in a 16 by 16
 * square.
 */
const ICONS: Readonly<Record<State, readonly [string, string]>> = {
  critical: ["#cf221b", "M5 5l6 6M11 5l-6 6"],
  warning: ["#c77700", "M8 4v4.5M8 11.5v.5"],
  calm: ["#1e8e4f", "m4.5 8.5 2.5 2.5 4.5-5.5"],
  unknown: ["#66738a", "M4.5 8h7"],
};

function deriveState({ troubles, coverage }: TroublesDocument): State {
  const worst = troubles[0]?.severity ?? "notice";
  if (worst !== "notice") return worst;
  if (coverage?.missingCount) return "unknown";
  return troubles.some(({ kind }) => kind === "endpoints-unknown") ? "unknown" : "calm";
}

export function Troubles() {
  const { data, error } = useTroubles();
  // A limited user has rights only for some zones.
  const { isLimited } = useCaller();
  const [extent, setExtent] = useState<Extent>("worst");

  const troubles = data?.troubles ?? [];
  // `reportedState` is that of the last data, and decides the texts and the list. `state` decides
  // the colour, and is "unknown" while the data cannot be loaded.
  const reportedState = data === undefined ? "unknown" : deriveState(data);
  const isBroken = reportedState === "critical" || reportedState === "warning";
  const state = error === null ? reportedState : "unknown";

  const announcement = useAnnouncement(data);
  const listedMax = useIsNarrow() ? LISTED_MAX.narrow : LISTED_MAX.wide;
  useIcon(state);
  useRefreshOnChange(data?.troubles.map(({ id, count }) => `${id} ${count}`).join());

  // The troubles that are listed at first. Notices are not: without worse troubles they appear in
  // the first line.
  const worst = isBroken
    ? troubles.filter(({ severity }) => severity !== "notice").slice(0, listedMax)
    : [];
  const shown = { all: troubles, worst, folded: [] }[extent];
  const calmText = `No troubles${isLimited ? " in your zones" : ""}${reportedState === "unknown" ? " known" : ""}`;
  const unbrokenText = data === undefined ? "Looking for troubles…" : calmText;
  const text = isBroken ? summaryText(troubles) : unbrokenText;

  return (
    <section class={`troubles troubles-${state}`} aria-label="Troubles">
      <div class={`troubles-line ${data === undefined && error === null ? "loading" : ""}`}>
        <svg viewBox="0 0 16 16" aria-hidden="true">
          <circle cx="8" cy="8" r="8" />
          <path d={ICONS[state][1]} />
        </svg>
        <strong>
          {error === null ? text : `The list of troubles cannot be loaded. ${error.message}`}
        </strong>
        {isBroken && extent === "folded" && <span>{troubles[0]!.title}</span>}
        {!isBroken && extent !== "all" && <Notices notices={troubles} />}
        {data && <Server of={data} state={state} isCurrent={error === null} />}
        {troubles.length > 0 && (
          <Buttons
            extent={extent}
            hidden={troubles.length - worst.length}
            isBroken={isBroken}
            set={setExtent}
          />
        )}
      </div>
      <Missing coverage={data?.coverage} />
      {shown.length > 0 && (
        <ol class={`troubles-list troubles-${extent}`}>
          {shown.map((trouble) => (
            <TroubleItem
              key={trouble.id}
              trouble={trouble}
              isWhole={extent === "all"}
              isLimited={isLimited}
              counted={data?.coverage?.counted ?? 1}
            />
          ))}
        </ol>
      )}
      {announcement !== "" && (
        <p key={announcement} class="unseen" role="alert">
          {announcement}
        </p>
      )}
    </section>
  );
}

/**
 * `hidden` counts the troubles beyond the worst few. `isBroken` is true if any trouble is more than
 * a notice.
 */
function Buttons(props: {
  extent: Extent;
  hidden: number;
  isBroken: boolean;
  set(to: Extent): void;
}) {
  const { extent, hidden, isBroken, set } = props;
  const moreText = isBroken && hidden > 0 ? `Show ${hidden} more` : "Details";
  return (
    <span class="troubles-buttons">
      <button
        type="button"
        class="small"
        aria-expanded={extent === "all"}
        onClick={() => set(extent === "all" ? "worst" : "all")}
      >
        {extent === "all" ? "Show less" : moreText}
      </button>
      {isBroken && (
        <button
          type="button"
          class="small"
          onClick={() => set(extent === "folded" ? "worst" : "folded")}
        >
          {extent === "folded" ? "Expand" : "Collapse"}
        </button>
      )}
    </span>
  );
}

function Notices({ notices }: { notices: readonly Trouble[] }) {
  return (
    <>
      {notices.slice(0, 2).map((notice) => {
        const place = findSubjectPage(notice.kind, notice.subject);
        return (
          <span key={notice.id} class="troubles-notice">
            {place ? <a href={href(place.parts, place.query)}>{notice.title}</a> : notice.title}{" "}
            <Since trouble={notice} />
          </span>
        );
      })}
      {notices.length > 2 && <span>and {notices.length - 2} more</span>}
    </>
  );
}

function Server(props: { of: TroublesDocument; state: State; isCurrent: boolean }) {
  const { of, state, isCurrent } = props;
  // Beside a list of troubles, "ready" would sound like an all-clear.
  const ready = state === "critical" || state === "warning" ? "answers" : "is ready";
  const ageMs = useNow(5000) - answeredAtMs(TROUBLES_CALL);
  const parts = [
    isCurrent ? `${of.server} ${of.isReady ? ready : "is not ready"}` : "",
    isCurrent && of.coverage ? `data from ${describeCountedServers(of.coverage)}` : "",
    of.version === "" ? "" : `version ${of.version}`,
    `updated ${agoText(-ageMs)}`,
  ];
  return <span class="troubles-server">{parts.filter((part) => part !== "").join(" · ")}</span>;
}

function useIsNarrow(): boolean {
  const [isNarrow, setIsNarrow] = useState(() => matchMedia(NARROW).matches);
  useEffect(() => {
    const query = matchMedia(NARROW);
    const update = (): void => setIsNarrow(query.matches);
    query.addEventListener("change", update);
    return () => query.removeEventListener("change", update);
  }, []);
  return isNarrow;
}

/**
 * Returns the text that announces new troubles to a screen reader. Polls without new troubles do
 * not repeat it.
 */
function useAnnouncement(document: TroublesDocument | undefined): string {
  const announcedKeys = useRef<ReadonlySet<string>>(new Set());
  const [announcement, setAnnouncement] = useState("");

  useEffect(() => {
    if (document === undefined) return;
    const text = announceNewTroubles(document.troubles, announcedKeys.current);
    announcedKeys.current = new Set(document.troubles.map(troubleAnnouncementKey));
    if (text !== "" || document.troubles.length === 0) setAnnouncement(text);
  }, [document]);

  useEffect(() => {
    const timer = setTimeout(() => setAnnouncement(""), ANNOUNCED_MS);
    return () => clearTimeout(timer);
  }, [announcement]);
  return announcement;
}

/**
 * Refreshes all documents when the troubles change, so that the view does not show a POP as healthy
 * while the banner reports it down.
 */
function useRefreshOnChange(troubles: string | undefined): void {
  const last = useRef(troubles);
  useEffect(() => {
    if (last.current !== undefined && last.current !== troubles) void refreshDocuments();
    last.current = troubles;
  }, [troubles]);
}

/**
 * Sets the icon of the browser tab. A hidden page does not poll, so its icon must not stay green.
 */
function useIcon(state: State): void {
  useEffect(() => {
    const draw = (): void => {
      const [colour, sign] = ICONS[document.hidden && state === "calm" ? "unknown" : state];
      const svg = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><circle cx="8" cy="8" r="8" fill="${colour}"/><path d="${sign}" fill="none" stroke="#fff" stroke-width="2" stroke-linecap="round"/></svg>`;
      const link = document.querySelector("link[rel=icon]");
      link?.setAttribute("href", `data:image/svg+xml,${encodeURIComponent(svg)}`);
    };
    draw();
    document.addEventListener("visibilitychange", draw);
    return () => document.removeEventListener("visibilitychange", draw);
  }, [state]);
}
