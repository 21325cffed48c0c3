// SPDX-License-Identifier: Apache-2.0
/**
 * The card "Busiest now", which lists the zones, names and resolver networks with the most queries.
 * The server estimates the rates from samples.
 */
import { apiCall } from "../../../base/common/api.ts";
import { describeCountedServers } from "../../../base/common/coverage-text.ts";
import type { BusiestDocument } from "../../../state/documents/documents.ts";
import { href } from "../data/address.ts";
import { CLUSTER_SCOPE } from "../data/client.ts";
import { useDocument } from "../data/documents.ts";
import { Missing } from "../parts/coverage.tsx";
import { Card, Empty } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { bareName, countText, durationText, percentText } from "../parts/words.ts";
import { perSecondText } from "./series.ts";

const LIMIT = 8;

export function Busiest() {
  const busiest = useDocument(apiCall("getBusiest", { query: { limit: LIMIT, ...CLUSTER_SCOPE } }));
  return (
    <Card title="Busiest now">
      <Await of={busiest}>{(data) => <Lists data={data} />}</Await>
      <Missing coverage={busiest.data?.coverage} />
    </Card>
  );
}

function Lists({ data }: { data: BusiestDocument }) {
  const { zones, names, networks, queriesPerSecond: total, samples, windowSecs } = data;
  if (samples === 0) return <Empty>No queries in the last minute.</Empty>;
  return (
    <>
      <div class="chart-row chart-row-small">
        <List title="Zones" rows={zones} total={total} linkOf={(zone) => href(["zones", zone])} />
        <List
          title="Names"
          rows={names}
          total={total}
          linkOf={(name) => href(["steering", "explain"], { name })}
        />
        <List title="Networks of resolvers" rows={networks} total={total} />
      </div>
      <p class="chart-note">
        The last {durationText(windowSecs)} at{" "}
        {data.coverage ? describeCountedServers(data.coverage) : "this server"}, estimated from{" "}
        {countText(samples, "sample")}. Shares are of all {perSecondText(total)}. Networks are those
        of the source addresses, not client subnets.
      </p>
    </>
  );
}

interface ListProps {
  readonly title: string;
  readonly rows: BusiestDocument["zones"];
  readonly total: number;
  readonly linkOf?: (name: string) => string;
}

function List({ title, rows, total, linkOf }: ListProps) {
  return (
    <div class="chart">
      <h3>{title}</h3>
      {rows.length === 0 && <p class="soft">None stands out.</p>}
      <ol class="chart-list" aria-label={title}>
        {rows.map(({ name, queriesPerSecond: rate, marginPerSecond: margin }) => {
          const share = Math.min(1, rate / total);
          const text = bareName(name);
          return (
            <li key={name}>
              <span class="chart-list-bar" style={{ width: `${100 * share}%` }} />
              <span class="chart-list-name">
                {linkOf ? <a href={linkOf(name)}>{text}</a> : text}
              </span>
              <span title={margin > 0 ? `± ${perSecondText(margin)}` : undefined}>
                {margin > rate / 10 && "≈ "}
                {perSecondText(rate)}
              </span>
              <span class="soft">{share < 0.005 ? "< 1 %" : percentText(share)}</span>
            </li>
          );
        })}
      </ol>
    </div>
  );
}
