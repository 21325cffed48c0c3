// SPDX-License-Identifier: Apache-2.0
/**
 * Shows how an answer was chosen, as a list of steps: name, policy, region, POPs, endpoints and
 * answer. It has all the information that `azimuth explain` prints. `story` is the API's
 * explanation, and `steering` the part of it about one decision. A "site" is a POP within one pool
 * of the policy. Sites are tried in the order of their `rank`, and `living` counts their usable
 * endpoints.
 */
import type { ComponentChildren } from "preact";
import { describeScope } from "../../../base/common/scope-text.ts";
import type { ExplainDocument, SteeringExplanation } from "../../../state/documents/documents.ts";
import { href } from "../data/address.ts";
import { Facts } from "../parts/layout.tsx";
import { Table } from "../parts/table.tsx";
import { Badge } from "../parts/values.tsx";
import {
  numberText,
  percentText,
  regionText,
  siteHealthText,
  siteNoteText,
} from "../parts/words.ts";
import { isSteered } from "./verdict.ts";

type Steering = SteeringExplanation;
type ExplainedPop = Steering["sites"][number];

function Step({ title, children }: { title: string; children: ComponentChildren }) {
  return (
    <li>
      <h3>{title}</h3>
      <div class="stack">{children}</div>
    </li>
  );
}

function Link({ kind, id }: { kind: string; id: string }) {
  return <a href={href(["steering", kind, id])}>{id}</a>;
}

export function Path({ story, transport }: { story: ExplainDocument; transport: string }) {
  const { question, zone, steering, hints } = story;
  // The decisions to show: that of the answer itself, if it is steered, and one for each address
  // hint of an HTTPS record.
  const picks = steering === null ? hints : [{ key: "", steering }, ...hints];
  const questionFacts = {
    Question: `${question.name} ${question.type}`,
    Zone: zone === null ? "none on this server" : <a href={href(["zones", zone])}>{zone}</a>,
    Serial: zone !== null && String(story.serial),
    Owner: story.synthesized && "synthesized from a wildcard",
    [story.subnet === "" ? "Client" : "Resolver"]:
      `${story.client}, over ${transport.toUpperCase()}`,
    "Client subnet": story.subnet,
    "Table epoch": String(story.epoch),
  };

  return (
    <ol class="explain-path">
      <Step title="Name">
        <Facts facts={questionFacts} />
      </Step>
      {picks.length === 0 && zone !== null && story.replyBase64 !== "" && (
        <Step title="Policy">None: the answer comes from the zone.</Step>
      )}
      {picks.map(({ key, steering }) => (
        <Pick key={key} hint={key} steering={steering} />
      ))}
    </ol>
  );
}

/**
 * The steps of one steering decision. `hint` is the address hint of an HTTPS record that it was
 * made for, or "".
 */
function Pick({ hint, steering }: { hint: string; steering: Steering }) {
  // Below, an empty `steering.map` means that no region was looked up, so the parts about regions
  // are left out.
  const titleSuffix = hint === "" ? "" : ` for ${hint}`;
  const picked = steering.candidates.filter(({ picked }) => picked);
  const names = picked.map(({ endpoint, pop }) => (pop ? `${endpoint} (${pop})` : endpoint));
  const answerFacts = {
    Picked:
      names.length === 0 ? <span class="warn">nothing</span> : <strong>{names.join(", ")}</strong>,
    TTL: `${steering.ttlSecs} s`,
    "Scope for caches": steering.map !== "" && describeScope(steering.scope, steering.scopeCause),
    DNSSEC: steering.bundled && "picked from a group of endpoints that is signed in advance",
  };

  return (
    <>
      <Step title={`Policy${titleSuffix}`}>
        <Policy steering={steering} />
      </Step>
      {steering.map !== "" && (
        <Step title={`Region${titleSuffix}`}>
          <Facts facts={regionFacts(steering)} />
        </Step>
      )}
      {isSteered(steering) && (steering.sites.length > 0 || steering.shared) && (
        <Step title={`POPs${titleSuffix}`}>
          <Sites steering={steering} />
        </Step>
      )}
      {isSteered(steering) && (
        <Step title={`Endpoints${titleSuffix}`}>
          <Endpoints steering={steering} />
        </Step>
      )}
      <Step title={`Answer${titleSuffix}`}>
        <Facts facts={answerFacts} />
      </Step>
    </>
  );
}

function Policy({ steering }: { steering: Steering }) {
  const { policy, branch, machines, planState, planRow, shares = [] } = steering;
  if (steering.map === "") return <p>{policy}</p>;
  const facts = {
    // The policy of an ALIAS is only a description, and has no page to link to.
    Policy: policy.includes(" ") ? policy : <Link kind="policies" id={policy} />,
    Branch: branch,
    Picker: steering.picker,
    "Machines for this name": machines !== undefined && `${machines} of each POP`,
    Plan: `${planState}, row ${planRow}`,
    Rule: steering.allDownRule && <span class="bad">all endpoints are down</span>,
  };
  return (
    <>
      <Facts facts={facts} />
      {shares.length > 0 && <Shares shares={shares} />}
    </>
  );
}

/**
 * The fields with a branch's current share of the clients, and the query types that each applies
 * to.
 */
const FAMILIES = { partV4: "A", partV6: "AAAA", partOther: "other types" } as const;

function Shares({ shares }: { shares: NonNullable<Steering["shares"]> }) {
  const exactPercent = (part: number): string => `${Number((100 * part).toFixed(2))} %`;
  const keys = Object.keys(FAMILIES) as (keyof typeof FAMILIES)[];
  const usedFamilies = keys.filter((key) => shares.some((branch) => branch[key] > 0));
  const isAlike = usedFamilies.every((key) =>
    shares.every((branch) => branch[key] === branch[usedFamilies[0]!]),
  );

  return (
    <Table
      label="Branches"
      rows={shares}
      keyOf={({ branch }) => branch}
      toneOf={({ state }) => (state === "up" ? "" : "warn")}
      empty=""
      columns={[
        { title: "Branch", kind: "name", cell: ({ branch }) => branch },
        { title: "Result", cell: ({ picked }) => picked && <Badge tone="good">this client</Badge> },
        { title: "Share", kind: "number", cell: ({ share }) => exactPercent(share) },
        ...usedFamilies.slice(0, isAlike ? 1 : 3).map((key) => ({
          title: isAlike ? "Now" : `Now, ${FAMILIES[key]}`,
          kind: "number" as const,
          cell: (branch: (typeof shares)[number]) => exactPercent(branch[key]),
        })),
        { title: "Why", kind: "long", cell: ({ why }) => why },
      ]}
    />
  );
}

function regionFacts({ region, map, layer, list, networkBits }: Steering) {
  // `layer` is the layer of the map that matched. "site" here means this server's own location, not
  // a POP.
  const isSite = layer === "site";
  return {
    Region: `${regionText(region)} (${region})`,
    Map: map,
    "Found by": isSite ? "the location of this server: the query has no client subnet" : layer,
    "Network in the map": !isSite && `/${networkBits}`,
    "Listed in": list,
  };
}

/**
 * Describes how the region's clients are divided among POPs, and by what. `fullRatio` is a POP's
 * load, as a fraction of its limit for `resource`.
 */
function sharedText({ by, pops }: NonNullable<Steering["shared"]>): string {
  const parts = pops.map(({ pop, part }) => `${pop} ${percentText(part)}`);
  const notes = pops.flatMap(({ pop, fullRatio = 0, resource, doubted }) => [
    ...(resource ? [`${pop} uses ${percentText(fullRatio)} of its ${resource}`] : []),
    ...(doubted ? [`the load reports of ${pop} are implausible`] : []),
  ]);
  return [`Shared by ${by}: ${parts.join(", ")}`, ...notes].join("; ");
}

const SITES_AFTER_SERVING = 4;

function Sites({ steering: { sites, shared } }: { steering: Steering }) {
  const lastServing = sites.findLastIndex(({ serves }) => serves);
  const isPassedOver = (site: ExplainedPop): boolean =>
    !site.serves && site.rank < (sites[lastServing]?.rank ?? 0);
  const resultBadge = (site: ExplainedPop) => {
    if (site.serves) return <Badge tone="good">serves</Badge>;
    if (site.living === 0) return <Badge tone="bad">down</Badge>;
    return isPassedOver(site) ? <Badge tone="warn">passed over</Badge> : <Badge>later</Badge>;
  };
  const describeNotes = (site: ExplainedPop): string =>
    [site.policy && `policy ${site.policy}`, siteNoteText(site)].filter(Boolean).join(", ");

  return (
    <>
      {shared && <p>{sharedText(shared)}.</p>}
      <Table
        label="POPs in the order in which they are tried"
        rows={sites}
        keyOf={(site) => String(sites.indexOf(site))}
        toneOf={(site) => (!isPassedOver(site) ? "" : site.living === 0 ? "bad" : "warn")}
        empty=""
        pageSize={Math.max(lastServing, 0) + 1 + SITES_AFTER_SERVING}
        columns={[
          {
            title: "In order",
            kind: "name",
            cell: ({ pop }) => (pop === null ? "all POPs" : <Link kind="pops" id={pop} />),
          },
          { title: "Result", cell: resultBadge },
          { title: "Pool", cell: ({ pool }) => <Link kind="pools" id={pool} /> },
          { title: "Endpoints", cell: siteHealthText },
          sites.some(describeNotes) && { title: "Note", cell: describeNotes },
          sites.some(({ latencyMs }) => latencyMs !== undefined) && {
            title: "Latency",
            cell: ({ latencyMs: ms, latencyBy }) => ms !== undefined && `${ms} ms, by ${latencyBy}`,
          },
          {
            title: "Distance",
            kind: "number",
            cell: ({ distanceKm: km, byCable }) =>
              km === null ? "by weight" : `${numberText(km)} km${byCable ? " by cable" : ""}`,
          },
        ]}
      />
    </>
  );
}

function Endpoints({ steering: { candidates, dropped } }: { steering: Steering }) {
  // An index into `resultBadges`, and the sort order. A `kept` candidate could have been picked.
  const resultIndex = ({ picked, kept }: (typeof candidates)[number]) =>
    picked ? 0 : kept ? 1 : 2;
  const resultBadges = [
    <Badge key="0" tone="good">
      in the answer
    </Badge>,
    <Badge key="1">possible</Badge>,
    <Badge key="2" tone="warn">
      out
    </Badge>,
  ];

  return (
    <>
      <Table
        label="Candidates"
        rows={candidates.toSorted((a, b) => resultIndex(a) - resultIndex(b))}
        keyOf={({ endpoint }) => endpoint}
        empty="The plan has no candidates."
        pageSize={16}
        columns={[
          { title: "Candidate", kind: "name", cell: ({ endpoint }) => endpoint },
          { title: "Result", cell: (candidate) => resultBadges[resultIndex(candidate)] },
          { title: "Why", cell: ({ why }) => why },
          { title: "Health", kind: "long", cell: ({ notes }) => notes.join("; ") },
          { title: "POP", cell: ({ pop }) => pop },
          { title: "Rank", kind: "number", cell: ({ rank }) => String(rank) },
          { title: "Weight", kind: "number", cell: ({ weight }) => numberText(weight) },
        ]}
      />
      {dropped.length > 0 && (
        <details>
          <summary>Excluded endpoints, and why</summary>
          <Table
            label="Excluded endpoints"
            rows={dropped}
            keyOf={({ endpoint }) => endpoint}
            empty=""
            pageSize={10}
            columns={[
              { title: "Endpoint", kind: "name", cell: ({ endpoint }) => endpoint },
              { title: "Why", kind: "long", cell: ({ why }) => why },
            ]}
          />
        </details>
      )}
    </>
  );
}
