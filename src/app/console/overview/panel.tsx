// SPDX-License-Identifier: Apache-2.0
/**
 * The panel beside the map. It lists the client regions of the selected POP. Without a selection it
 * lists the regions that failure or load has moved to other POPs, or else the busiest ones.
 */
import type { ForcedStatus } from "../../../state/documents/documents.ts";
import { href } from "../data/address.ts";
import { Badge } from "../parts/values.tsx";
import { countText, percentText, rateText, whyText } from "../parts/words.ts";
import { ForceButton } from "../preview/force.tsx";
import { type Clients, hasLeft, shareAtPop, targetText } from "./clients.ts";
import { endpointsText, POP_STATES, type Pop } from "./pop-state.ts";

/** The steering data that map, panel and tables of the overview share. */
export interface Steered {
  /** The selected policy; "" if there is none. */
  readonly policy: string;
  readonly pops: readonly Pop[];
  /**
   * One element for each client region. A region with a `tone` is moved, and `to` has its POPs and
   * the reason.
   */
  readonly clients: readonly Clients[];
  /** Drains and forced states, by subject such as `pop:fra`. */
  readonly forced: ReadonlyMap<string, ForcedStatus>;
}

export function ExplainLink({ policy, clients }: { policy: string; clients: Clients }) {
  const to = href(["steering", "explain"], { policy, region: clients.region });
  return (
    <a href={to} title={`Explain the answer for ${clients.name}`}>
      {clients.name}
    </a>
  );
}

/**
 * The button that drains a POP or ends its drain. It cannot end a state that the configuration or
 * an agent has forced.
 */
export function Force({ pop, forced }: { pop: string; forced: Steered["forced"] }) {
  const subject = `pop:${pop}`;
  // The source "verb" is a command of an operator.
  return <ForceButton subject={subject} isForced={forced.get(subject)?.source === "verb"} />;
}

export function Panel({
  steered,
  chosen,
  onClose,
}: {
  steered: Steered;
  chosen: Pop | undefined;
  onClose: () => void;
}) {
  const { policy, clients } = steered;
  const moved = clients.filter(({ tone }) => tone !== "");
  return (
    <section class="map-panel" aria-label={chosen ? `POP ${chosen.pop}` : "Clients"}>
      {chosen ? (
        <Chosen steered={steered} pop={chosen} onClose={onClose} />
      ) : (
        <>
          <List title={`Moved clients of ${policy}`} policy={policy} clients={moved} />
          <List
            title={clients.some(({ rate }) => rate > 0) ? "Busiest regions" : "Regions"}
            policy={policy}
            clients={moved.length > 0 ? [] : clients}
          />
          {policy === "" && <p class="soft">No policy sends clients to these POPs.</p>}
        </>
      )}
    </section>
  );
}

function Chosen({ steered, pop, onClose }: { steered: Steered; pop: Pop; onClose: () => void }) {
  const { policy, clients, forced } = steered;
  const served = clients
    .filter((region) => shareAtPop(region, pop.pop) > 0)
    .sort((a, b) => b.rate - a.rate);
  // The regions that have left this POP entirely. One that has left in part is among the served.
  const movedAway = clients.filter(
    (region) => hasLeft(region, pop.pop) && shareAtPop(region, pop.pop) === 0,
  );
  return (
    <>
      <div class="map-panel-head">
        <h3>
          <a href={href(["steering", "pops", pop.pop])}>{pop.pop}</a>
        </h3>
        <Badge tone={POP_STATES[pop.state].tone}>{POP_STATES[pop.state].title}</Badge>
        <div class="actions">
          <Force pop={pop.pop} forced={forced} />
          <button type="button" class="quiet" aria-label="Show all POPs" onClick={onClose}>
            ×
          </button>
        </div>
      </div>
      <p class="soft">
        {endpointsText(pop.endpoints)} · {rateText(pop.answersPerSecond)}
        {pop.fullRatio !== null && ` · load ${percentText(pop.fullRatio)}`}
      </p>
      <List title="Moved away" policy={policy} clients={movedAway} most={4} />
      <List
        title="Its clients"
        policy={policy}
        clients={served}
        most={movedAway.length > 0 ? 6 : 10}
      />
      {policy !== "" && served.length === 0 && (
        <p class="soft">It has no clients of policy {policy}.</p>
      )}
    </>
  );
}

interface ListProps {
  readonly title: string;
  readonly policy: string;
  readonly clients: readonly Clients[];
  /** The number of lines that the list may fill. */
  readonly most?: number;
}

const popsText = ({ to }: Clients): string =>
  [...new Set(to.pops.map(({ pop }) => pop))].join(", ");

/** The number of lines that fit beside the map. */
const LINES = 12;

/**
 * Groups regions by the reason for their move, and decides how many of each group to show
 * (`count`). The lines are dealt out in turn, so that a large group does not hide the others.
 */
function allotLinesByReason(clients: readonly Clients[], lines: number) {
  // Regions that have not moved form one group, with the reason "".
  const groups = Map.groupBy(clients, ({ tone, to }) => (tone === "" ? "" : whyText(to)));
  // Only as many groups are shown as can have two and a half lines each. `alike` are the regions of
  // a group.
  const shown = [...groups]
    .slice(0, Math.max(1, Math.floor(lines / 2.5)))
    .map(([why, alike]) => ({ why, alike, count: 1 }));

  // Each group starts with two lines: its reason and one region.
  let linesLeft = lines - 2 * shown.length;
  // Each round gives one more line to each group that has regions left, until the lines run out.
  for (let round = 0; round < lines; round += 1) {
    const incomplete = shown.filter(({ alike, count }) => count < alike.length);
    for (const group of incomplete.slice(0, Math.max(0, linesLeft))) {
      group.count += 1;
      linesLeft -= 1;
    }
  }
  return shown;
}

/** Lists regions. Each reason is shown once, above the moved regions that have it. */
function List({ title, policy, clients, most = LINES }: ListProps) {
  if (clients.length === 0) return null;
  const total = clients.reduce((sum, { rate }) => sum + rate, 0);
  return (
    <div class="map-list">
      <div class="map-panel-head">
        <h3>{title}</h3>
        <span class="actions soft" title="The map divides some countries into several regions.">
          {countText(clients.length, "region")}
          {total > 0 && `, ${rateText(total)}`}
        </span>
      </div>
      {allotLinesByReason(clients, most).map(({ why, alike, count }) => (
        <div key={why} class={`map-reason-${alike[0]!.tone || "usual"}`}>
          {why !== "" && (
            <p class={alike[0]!.tone}>
              {why} {count < alike.length && <span>{countText(alike.length, "region")}</span>}
            </p>
          )}
          <ul>
            {alike.slice(0, count).map((region) => (
              <li key={region.region}>
                <ExplainLink policy={policy} clients={region} />
                <span title={targetText(region.to)}>
                  → {region.to.pops.length > 1 ? popsText(region) : targetText(region.to)}
                </span>
                {total > 0 && <span class="soft">{rateText(region.rate)}</span>}
              </li>
            ))}
          </ul>
        </div>
      ))}
    </div>
  );
}
