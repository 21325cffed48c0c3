// SPDX-License-Identifier: Apache-2.0
/** The top of every view: one quiet line, or what is broken. It is green only while it knows. */

import { useEffect, useRef, useState } from "preact/hooks";
import { countedText } from "../../../base/common/coverage-text.ts";
import { href } from "../data/address.ts";
import { useCaller } from "../data/caller.ts";
import { answeredAtMs, refresh } from "../data/documents.ts";
import { Missing } from "../parts/coverage.tsx";
import { useNow } from "../parts/values.tsx";
import { agoText } from "../parts/words.ts";
import { TROUBLES, type Trouble, type TroublesDocument, useTroubles } from "./data.ts";
import { Since, TroubleItem } from "./trouble.tsx";
import { newsKey, newsText, placeOf, summaryText } from "./words.ts";

type State = "critical" | "warning" | "calm" | "unknown";
type Extent = "folded" | "worst" | "all";

/** Troubles that are open at first. */
const OPEN = { wide: 3, narrow: 1 } as const;
const NARROW = "(max-width: 30rem)";
/** Then a screen reader has said it. Milliseconds. */
const ANNOUNCED_MS = 15_000;

/** The colour of the icon of the tab, and its sign in a square of 16. */
const ICONS: Readonly<Record<State, readonly [string, string]>> = {
  critical: ["#cf221b", "M5 5l6 6M11 5l-6 6"],
  warning: ["#c77700", "M8 4v4.5M8 11.5v.5"],
  calm: ["#1e8e4f", "m4.5 8.5 2.5 2.5 4.5-5.5"],
  unknown: ["#66738a", "M4.5 8h7"],
};

function stateOf({ troubles, coverage }: TroublesDocument): State {
  const worst = troubles[0]?.severity ?? "notice";
  if (worst !== "notice") return worst;
  if (coverage?.missingCount) return "unknown";
  return troubles.some(({ kind }) => kind === "endpoints-unknown") ? "unknown" : "calm";
}

export function Troubles() {
  const { data, error } = useTroubles();
  const { isLimited } = useCaller();
  const [extent, setExtent] = useState<Extent>("worst");
  const troubles = data?.troubles ?? [];
  const known = data === undefined ? "unknown" : stateOf(data);
  const isBroken = known === "critical" || known === "warning";
  const state = error === null ? known : "unknown";
  const news = useNews(data);
  const openMax = useIsNarrow() ? OPEN.narrow : OPEN.wide;
  useIcon(state);
  useRefresh(data?.troubles.map(({ id, count }) => `${id} ${count}`).join());
  const open = isBroken
    ? troubles.filter(({ severity }) => severity !== "notice").slice(0, openMax)
    : [];
  const shown = extent === "all" ? troubles : extent === "worst" ? open : [];
  const calmText = `No troubles${isLimited ? " in your zones" : ""}${known === "unknown" ? " known" : ""}`;
  const text = isBroken
    ? summaryText(troubles)
    : data === undefined
      ? "Looking for troubles…"
      : calmText;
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
            hidden={troubles.length - open.length}
            isBroken={isBroken}
            set={setExtent}
          />
        )}
      </div>
      <Missing coverage={data?.coverage} />
      {shown.length > 0 && (
        <ol class={`troubles-list troubles-${extent}`}>
          {shown.map((one) => (
            <TroubleItem
              key={one.id}
              trouble={one}
              isWhole={extent === "all"}
              isLimited={isLimited}
              counted={data?.coverage?.counted ?? 1}
            />
          ))}
        </ol>
      )}
      {news !== "" && (
        <p key={news} class="unseen" role="alert">
          {news}
        </p>
      )}
    </section>
  );
}

function Buttons(props: {
  extent: Extent;
  hidden: number;
  isBroken: boolean;
  set(to: Extent): void;
}) {
  const { extent, hidden, isBroken, set } = props;
  const more = isBroken && hidden > 0 ? `Show ${hidden} more` : "Details";
  return (
    <span class="troubles-buttons">
      <button
        type="button"
        class="small"
        aria-expanded={extent === "all"}
        onClick={() => set(extent === "all" ? "worst" : "all")}
      >
        {extent === "all" ? "Show less" : more}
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
      {notices.slice(0, 2).map((one) => {
        const place = placeOf(one.kind, one.subject);
        return (
          <span key={one.id} class="troubles-notice">
            {place ? <a href={href(place.parts, place.query)}>{one.title}</a> : one.title}{" "}
            <Since trouble={one} />
          </span>
        );
      })}
      {notices.length > 2 && <span>and {notices.length - 2} more</span>}
    </>
  );
}

function Server(props: { of: TroublesDocument; state: State; isCurrent: boolean }) {
  const { of, state, isCurrent } = props;
  // Beside what is broken, "ready" would sound like an all-clear.
  const ready = state === "critical" || state === "warning" ? "answers" : "is ready";
  const ageMs = useNow(5000) - answeredAtMs(TROUBLES);
  const parts = [
    isCurrent ? `${of.server} ${of.isReady ? ready : "is not ready"}` : "",
    isCurrent && of.coverage ? `data from ${countedText(of.coverage)}` : "",
    of.version === "" ? "" : `version ${of.version}`,
    `updated ${agoText(-ageMs)}`,
  ];
  return <span class="troubles-server">{parts.filter((one) => one !== "").join(" · ")}</span>;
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

/** What has not been announced yet. It does not change with polls or as time passes. */
function useNews(document: TroublesDocument | undefined): string {
  const known = useRef<ReadonlySet<string>>(new Set());
  const [news, setNews] = useState("");
  useEffect(() => {
    if (document === undefined) return;
    const text = newsText(document.troubles, known.current);
    known.current = new Set(document.troubles.map(newsKey));
    if (text !== "" || document.troubles.length === 0) setNews(text);
  }, [document]);
  useEffect(() => {
    const timer = setTimeout(() => setNews(""), ANNOUNCED_MS);
    return () => clearTimeout(timer);
  }, [news]);
  return news;
}

/** The view below must not show a healthy POP beside the news that it is down. */
function useRefresh(troubles: string | undefined): void {
  const last = useRef(troubles);
  useEffect(() => {
    if (last.current !== undefined && last.current !== troubles) void refresh();
    last.current = troubles;
  }, [troubles]);
}

/** A hidden page asks for nothing, so it must not stay green. */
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
