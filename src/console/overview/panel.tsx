// SPDX-License-Identifier: Apache-2.0
/** Beside the map: the clients that have moved, or the busiest ones, or those of the chosen POP. */
import type { ForcedStatus } from "../../control/documents.ts";
import { href } from "../data/address.ts";
import { Badge } from "../parts/values.tsx";
import { countText, percentText, rateText, whyText } from "../parts/words.ts";
import { ForceButton } from "../preview/force.tsx";
import { type Clients, partAt, targetText } from "./clients.ts";
import { endpointsText, type Pop, STATES } from "./pop-state.ts";
import { leftOf } from "./tip.tsx";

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
          <List title="Moved clients" policy={policy} clients={moved} />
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
  const own = clients.filter((one) => partAt(one, pop.pop) > 0);
  const left = leftOf(pop.pop, clients).filter((one) => partAt(one, pop.pop) === 0);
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
      <List title="Its clients" policy={policy} clients={own} most={left.length > 0 ? 3 : 8} />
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
const LINES = 11;

/** A reason is said once, above the moved regions that have it. */
function List({ title, policy, clients, most = LINES }: ListProps) {
  if (clients.length === 0) return null;
  const reasonOf = ({ tone, to }: Clients): string => (tone === "" ? "" : whyText(to));
  const reasons = new Set<string>();
  const shown = clients
    .slice(0, most)
    .filter((one, i) => i + reasons.add(reasonOf(one)).size <= most);
  const total = clients.reduce((sum, { rate }) => sum + rate, 0);
  return (
    <div class="map-list">
      <div class="map-panel-head">
        <h3>{title}</h3>
        <span class="actions soft">
          {countText(clients.length, "region")}
          {total > 0 && `, ${rateText(total)}`}
        </span>
      </div>
      {[...Map.groupBy(shown, reasonOf)].map(([why, alike]) => (
        <div key={why} class={`map-reason-${alike[0]!.tone || "usual"}`}>
          {reasons.size > (why === "" ? 1 : 0) && (
            <p class={alike[0]!.tone || "soft"}>{why || "as usual"}</p>
          )}
          <ul>
            {alike.map((one) => (
              <li key={one.region}>
                <ExplainLink policy={policy} clients={one} />
                <span title={targetText(one.to)}>
                  → {one.to.pops.length > 1 ? popsText(one) : targetText(one.to)}
                </span>
                <span class="soft">{one.rate > 0 && rateText(one.rate)}</span>
              </li>
            ))}
          </ul>
        </div>
      ))}
    </div>
  );
}
