// SPDX-License-Identifier: Apache-2.0
/**
 * The tooltips of the world map. That of a POP shows its health and its clients; that of a region
 * shows where its clients go, and why.
 */
import type { ComponentChildren } from "preact";
import { formatMs } from "../../../base/common/learning-text.ts";
import type { LearnedRegion } from "../../../state/documents/schema-learning.ts";
import { Badge } from "../parts/values.tsx";
import { countText, numberText, percentText, rateText, whyText } from "../parts/words.ts";
import type { Size } from "./camera.ts";
import { type Clients, hasLeft, shareAtPop, targetText } from "./clients.ts";
import { endpointsText, POP_STATES, type Pop } from "./pop-state.ts";
import type { Point } from "./projection.ts";

/**
 * In pixels: the width of a tooltip in style.css, and its distance from the point that it
 * describes.
 */
const WIDTH = 256;
const GAP = 20;

/** Positions a tooltip on the side of the point that has more room. */
export function Tip({
  at,
  size,
  children,
}: {
  at: Point;
  size: Size;
  children: ComponentChildren;
}) {
  const beside = at.x > size.width / 2 ? at.x - GAP - WIDTH : at.x + GAP;
  const left = `${Math.max(0, Math.min(size.width - WIDTH, beside))}px`;
  const vertical =
    at.y > size.height / 2
      ? { bottom: `${size.height - at.y + GAP / 2}px` }
      : { top: `${at.y + GAP / 2}px` };
  return (
    <div class="map-tip" role="tooltip" style={{ left, ...vertical }}>
      {children}
    </div>
  );
}

/** Joins the first names, and adds how many more there are. */
export function namesText(names: readonly string[], maxShown: number, separator = ", "): string {
  const more = names.length > maxShown ? ` and ${numberText(names.length - maxShown)} more` : "";
  return names.slice(0, maxShown).join(separator) + more;
}

export function PopsTip({ pops, clients }: { pops: readonly Pop[]; clients: readonly Clients[] }) {
  const { pop, state, endpoints, fullRatio, answersPerSecond } = pops[0]!;
  const badge = <Badge tone={POP_STATES[state].tone}>{POP_STATES[state].title}</Badge>;
  if (pops.length > 1) {
    const names = pops.map((member) => member.pop);
    return (
      <>
        <p class="row">
          <strong>{countText(pops.length, "POP")}</strong> {badge}
        </p>
        <p>{namesText(names, 40)}</p>
        <p class="soft">Click to zoom in.</p>
      </>
    );
  }

  const served = clients.filter((region) => shareAtPop(region, pop) > 0);
  return (
    <>
      <p class="row">
        <strong>{pop}</strong> {badge}
      </p>
      <p class="soft">
        {endpointsText(endpoints)} · {rateText(answersPerSecond)}
        {fullRatio !== null && ` · load ${percentText(fullRatio)}`}
      </p>
      {[...Map.groupBy(served, ({ to }) => whyText(to))].slice(0, 3).map(([why, alike]) => (
        <Reason key={why} why={why} alike={alike} />
      ))}
      <MovedAway pop={pop} clients={clients} />
    </>
  );
}

function Reason({ why, alike }: { why: string; alike: readonly Clients[] }) {
  const names = alike.map(({ name }) => name);
  return (
    <p>
      {namesText(names, 3, "; ")} <span class={alike[0]!.tone || "soft"}>({why})</span>
    </p>
  );
}

function MovedAway({ pop, clients }: { pop: string; clients: readonly Clients[] }) {
  const moves = clients
    .filter((region) => hasLeft(region, pop))
    .map(({ name, to }) => `${name}\u00a0→\u00a0${targetText(to)}`);
  return moves.length === 0 ? null : <p class="warn">Moved away: {namesText(moves, 3, "; ")}</p>;
}

export function ClientsTip({ clients }: { clients: Clients }) {
  const { name, rate, to, tone, learned } = clients;
  return (
    <>
      <p>
        <strong>
          {name} → {targetText(to)}
        </strong>
      </p>
      <p class={tone || "soft"}>{whyText(to)}</p>
      {learned && <p class={learned.isSlow ? "warn" : "soft"}>{describeLatency(learned)}</p>}
      <p class="soft">{rate === 0 ? "No queries now" : `Queries: ${rateText(rate)}`}</p>
    </>
  );
}

function describeLatency({ mapPop, bestPop, bestMs, gainMs, isSlow }: LearnedRegion): string {
  const gain = gainMs && bestPop !== mapPop ? `, ${formatMs(gainMs)} less than to ${mapPop}` : "";
  return `${formatMs(bestMs)} to ${bestPop}${gain}${isSlow ? "; slow from every POP" : ""}`;
}
