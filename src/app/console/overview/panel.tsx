// SPDX-License-Identifier: Apache-2.0
/** Beside the map: the clients that have moved, or the busiest ones, or those of the chosen POP. */
import type { ForcedStatus } from "../../../state/documents/documents.ts";
import { href } from "../data/address.ts";
import { Badge } from "../parts/values.tsx";
import { countText, percentText, rateText, whyText } from "../parts/words.ts";
import { ForceButton } from "../preview/force.tsx";
import { type Clients, hasLeft, partAt, targetText } from "./clients.ts";
import { endpointsText, type Pop, STATES } from "./pop-state.ts";

/** What the parts of the view share. */
export interface Steered {
  /** "" if there is none. */
  readonly policy: string;
  readonly pops: readonly Pop[];
  readonly clients: readonly Clients[];
  /** By subject. */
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

/** What the configuration or an agent forces cannot be ended here. */
export function Force({ pop, forced }: { pop: string; forced: Steered["forced"] }) {
  const subject = `pop:${pop}`;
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
  const own = clients.filter((one) => partAt(one, pop.pop) > 0).sort((a, b) => b.rate - a.rate);
  const left = clients.filter((one) => hasLeft(one, pop.pop) && partAt(one, pop.pop) === 0);
  return (
    <>
      <div class="map-panel-head">
        <h3>
          <a href={href(["steering", "pops", pop.pop])}>{pop.pop}</a>
        </h3>
        <Badge tone={STATES[pop.state].tone}>{STATES[pop.state].title}</Badge>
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
      <List title="Moved away" policy={policy} clients={left} most={4} />
      <List title="Its clients" policy={policy} clients={own} most={left.length > 0 ? 6 : 10} />
      {policy !== "" && own.length === 0 && (
        <p class="soft">It has no clients of policy {policy}.</p>
      )}
    </>
  );
}

interface ListProps {
  readonly title: string;
  readonly policy: string;
  readonly clients: readonly Clients[];
  readonly most?: number;
}

const popsText = ({ to }: Clients): string =>
  [...new Set(to.pops.map(({ pop }) => pop))].join(", ");

/** Lines that fit beside the map. */
const LINES = 12;

/** Each of the first reasons gets some of the lines, so that a large one does not hide the others. */
function reasonsOf(clients: readonly Clients[], lines: number) {
  const groups = Map.groupBy(clients, ({ tone, to }) => (tone === "" ? "" : whyText(to)));
  const shown = [...groups]
    .slice(0, Math.max(1, Math.floor(lines / 2.5)))
    .map(([why, alike]) => ({ why, alike, count: 1 }));
  let left = lines - 2 * shown.length;
  for (let round = 0; round < lines; round += 1) {
    for (const one of shown
      .filter(({ alike, count }) => count < alike.length)
      .slice(0, Math.max(0, left))) {
      one.count += 1;
      left -= 1;
    }
  }
  return shown;
}

/** A reason is said once, above the moved regions that have it. */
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
      {reasonsOf(clients, most).map(({ why, alike, count }) => (
        <div key={why} class={`map-reason-${alike[0]!.tone || "usual"}`}>
          {why !== "" && (
            <p class={alike[0]!.tone}>
              {why} {count < alike.length && <span>{countText(alike.length, "region")}</span>}
            </p>
          )}
          <ul>
            {alike.slice(0, count).map((one) => (
              <li key={one.region}>
                <ExplainLink policy={policy} clients={one} />
                <span title={targetText(one.to)}>
                  → {one.to.pops.length > 1 ? popsText(one) : targetText(one.to)}
                </span>
                {total > 0 && <span class="soft">{rateText(one.rate)}</span>}
              </li>
            ))}
          </ul>
        </div>
      ))}
    </div>
  );
}
