// SPDX-License-Identifier: Apache-2.0
/**
 * The row of key figures at the top of the overview: queries per second, POPs, endpoints, zones,
 * servers and the time to answer.
 */
import { apiCall } from "../../../base/common/api.ts";
import { describeCountedServers } from "../../../base/common/coverage-text.ts";
import type { HistoryPoint, StatusDocument } from "../../../state/documents/documents.ts";
import type { Coverage } from "../../../state/documents/survey.ts";
import type { ClusterDocument } from "../../../state/revision/documents.ts";
import { href } from "../data/address.ts";
import { useCaller } from "../data/caller.ts";
import { CLUSTER_SCOPE } from "../data/client.ts";
import { type Loaded, useDocument } from "../data/documents.ts";
import { countText, microsText, numberText, rateText, type Tone } from "../parts/words.ts";
import { type Trouble, useTroubles } from "../troubles/data.ts";
import {
  countServingEndpoints,
  isTrouble,
  POP_STATES,
  type Pop,
  type PopState,
} from "./pop-state.ts";

interface Figure {
  readonly title: string;
  readonly value: string;
  /** Smaller text after the value. */
  readonly rest?: string;
  /** The line below the value. */
  readonly note: string;
  readonly tone?: Tone;
  readonly link?: string;
  /** The values of a sparkline, oldest first. */
  readonly trend?: readonly number[];
}

const POLL_INTERVAL_MS = 10_000;

interface FiguresProps {
  readonly status: StatusDocument;
  readonly pops: readonly Pop[];
  readonly troubles: readonly Trouble[];
}

export function Figures({ status, pops, troubles }: FiguresProps) {
  const points =
    useDocument(apiCall("getHistory", { query: CLUSTER_SCOPE }), POLL_INTERVAL_MS).data ?? [];
  const { inCluster } = useCaller();
  const fleet = useDocument(inCluster ? apiCall("getFleet") : null, POLL_INTERVAL_MS);
  const figures = [
    queriesFigure(points, useTroubles().data?.coverage),
    ...(pops.length === 0 ? [] : [popsFigure(pops), endpointsFigure(status)]),
    zonesFigure(status, troubles),
    serversFigure(inCluster ? fleet : null),
    timeFigure(points),
  ];

  return (
    <ul class="overview-figures" aria-label="Key figures">
      {figures.map(({ title, value, rest, note, tone = "", link, trend }) => (
        <li key={title} class={`card ${tone && `card-${tone}`}`}>
          {link ? <a href={link}>{title}</a> : <span>{title}</span>}
          <p>
            <strong class={tone}>{value}</strong> {rest}
            {trend && <Trend values={trend} />}
          </p>
          <p class={tone}>{note}</p>
        </li>
      ))}
    </ul>
  );
}

/** A sparkline. */
function Trend({ values }: { values: readonly number[] }) {
  const peak = Math.max(...values);
  if (values.length < 3 || peak === 0) return null;
  // The picture is a square of size 1 whose y axis points down, so the peak is at 0.
  const points = values.map((value, i) => `${i / (values.length - 1)},${1 - value / peak}`);
  return (
    <svg viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">
      <polygon points={`0,1 ${points.join(" ")} 1,1`} />
      <polyline points={points.join(" ")} />
    </svg>
  );
}

function queriesFigure(points: readonly HistoryPoint[], coverage: Coverage | undefined): Figure {
  const trend = points.map(({ queriesPerSecond }) => queriesPerSecond);
  const latest = trend.at(-1);
  // Rates from 100 on are rounded, and the unit is left to the title. If servers of the cluster are
  // missing from the sum, a warning replaces the note.
  return {
    title: "Queries per second",
    value: rateText(
      latest === undefined ? null : latest < 100 ? latest : Math.round(latest),
    ).replace("/s", ""),
    note:
      latest === undefined
        ? "counting"
        : `peak of the hour ${rateText(Math.round(Math.max(...trend)))}`,
    ...(coverage?.missingCount && {
      note: `only ${describeCountedServers(coverage)}`,
      tone: "warn",
    }),
    trend,
  };
}

function timeFigure(points: readonly HistoryPoint[]): Figure {
  const { p50Micros = null, p99Micros = null } = points.at(-1) ?? {};
  return {
    title: "Time to answer",
    value: p50Micros === null ? "–" : microsText(p50Micros),
    rest: p50Micros === null ? "" : "median",
    note: p99Micros === null ? "no answers to measure" : `99 % within ${microsText(p99Micros)}`,
  };
}

/** Lists the counts that are not zero, such as `1 down, 2 drained`. */
function countsText(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .filter(([, count]) => count > 0)
    .map(([word, count]) => `${numberText(count)} ${word}`)
    .join(", ");
}

function popsFigure(pops: readonly Pop[]): Figure {
  // A POP is "empty" if it has no endpoints.
  const used = pops.filter(({ state }) => state !== "empty");
  const count = (state: PopState): number => used.filter((pop) => pop.state === state).length;
  const troubledStates = (Object.keys(POP_STATES) as PopState[]).filter(isTrouble);
  const note = countsText(
    Object.fromEntries(troubledStates.map((state) => [POP_STATES[state].title, count(state)])),
  );

  return {
    title: "POPs up",
    value: numberText(used.filter(({ endpoints }) => countServingEndpoints(endpoints) > 0).length),
    rest: `of ${numberText(used.length)}`,
    note: note || (used.length === 0 ? "none has endpoints" : "all healthy"),
    tone: count("down") > 0 ? "bad" : note === "" ? "" : "warn",
    link: href(["steering", "pops"]),
  };
}

function endpointsFigure({ endpoints }: StatusDocument): Figure {
  const { total, up, down, degraded, draining, unknown } = endpoints;
  const note = countsText({ down, degraded, draining, "not confirmed": unknown });
  return {
    title: "Endpoints up",
    value: numberText(up),
    rest: `of ${numberText(total)}`,
    note: note || (total === 0 ? "there are none" : "all healthy"),
    /** Bad if more than half of the endpoints are down. */
    tone: 2 * down > total ? "bad" : note === "" ? "" : "warn",
    link: href(["steering", "endpoints"]),
  };
}

function zonesFigure({ zones }: StatusDocument, troubles: readonly Trouble[]): Figure {
  const zoneTroubles = troubles.filter(
    (trouble) => trouble.subject.kind === "zone" && trouble.severity !== "notice",
  );
  // One trouble may stand for several zones, and `count` is their number.
  const count = zoneTroubles.reduce((sum, trouble) => sum + trouble.count, 0);
  // The status counts only zones that have data, so those that failed to load are added for the
  // total.
  const failed = zoneTroubles.reduce(
    (sum, trouble) => sum + (trouble.kind === "zone-failed" ? trouble.count : 0),
    0,
  );

  return {
    title: "Zones",
    value: numberText(zones),
    rest: failed === 0 ? "" : `of ${numberText(zones + failed)}`,
    note: count > 0 ? countText(count, "problem") : zones === 0 ? "none yet" : "no problems",
    tone: zoneTroubles.some(({ severity }) => severity === "critical")
      ? "bad"
      : count > 0
        ? "warn"
        : "",
    link: href(["zones"]),
  };
}

function serversFigure(fleet: Loaded<ClusterDocument> | null): Figure {
  const figure = { title: "Servers", link: href(["cluster"]) };
  if (fleet === null) return { ...figure, value: "1", note: "no cluster" };

  const { data, error } = fleet;
  if (data === undefined) {
    return { ...figure, value: "–", note: error ? "not known" : "", tone: error ? "warn" : "" };
  }

  // This server is a follower: it copies the configuration, and has no vote.
  if (data.following) {
    const { server } = data.following;
    const isCutOff = server === null || data.trouble !== "";
    const note = isCutOff ? "receives no updates" : `follows ${server}`;
    return { ...figure, title: "Cluster", value: "Follower", note, tone: isCutOff ? "bad" : "" };
  }

  // "Subscribers" are the followers of the cluster; absent ones are not connected now.
  const { members, leader, subscribers = [], absentSubscribers = [] } = data;
  const unreachable = members.filter(({ role }) => role === "unreachable").length;
  const missing = unreachable + absentSubscribers.length;
  const total = members.length + subscribers.length + absentSubscribers.length;
  const followers =
    subscribers.length === 0 ? "" : `, ${countText(subscribers.length, "follower")}`;
  const leaderText = leader === "" ? "no leader" : `leader ${leader}${followers}`;

  return {
    ...figure,
    value: numberText(total - missing),
    rest: `of ${numberText(total)}`,
    note: countsText({ "not reachable": missing }) || leaderText,
    tone: leader === "" ? "bad" : missing > 0 ? "warn" : "",
  };
}
