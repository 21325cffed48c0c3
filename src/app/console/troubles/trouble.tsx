// SPDX-License-Identifier: Apache-2.0
/**
 * Renders one entry of the banner of troubles: what is broken, since when, which clients it
 * affects, and what to do.
 */
import type { ComponentChildren } from "preact";
import type { Clients, Subject } from "../../../features/troubles/schemas.ts";
import { shortenSharedPaths } from "../cluster/server-states.ts";
import { href } from "../data/address.ts";
import { Marked, useNow } from "../parts/values.tsx";
import {
  countText,
  durationText,
  numberText,
  rateText,
  regionText,
  timeText,
} from "../parts/words.ts";
import type { Trouble } from "./data.ts";
import { findSubjectPage, namesText, withLocalTimes } from "./words.ts";

const LABELS = { critical: "Critical", warning: "Warning", notice: "Notice" } as const;
/** How many causes and countries a trouble shows unless it is expanded. */
const BRIEF_MAX = 3;

interface Props {
  readonly trouble: Trouble;
  /** Shows all details that the server has sent. */
  readonly isWhole: boolean;
  /** The user may open only zones, so other subjects get no link. */
  readonly isLimited: boolean;
  /** The number of servers whose troubles are known. */
  readonly counted: number;
}

function findAllowedPage({ trouble, isLimited }: Props, subject: Subject) {
  return isLimited && subject.kind !== "zone" ? null : findSubjectPage(trouble.kind, subject);
}

function Linked(props: { of: Props; subject: Subject; children: ComponentChildren }) {
  const place = findAllowedPage(props.of, props.subject);
  if (place === null) return <>{props.children}</>;
  return <a href={href(place.parts, place.query)}>{props.children}</a>;
}

export function TroubleItem(props: Props) {
  const { trouble, isWhole } = props;
  // `clients` are the affected clients, if the server knows them; otherwise `effect` describes the
  // consequence.
  const { severity, title, subject, details, effect, clients, advice } = trouble;
  const place = findAllowedPage(props, subject);
  const causes = details.slice(0, isWhole ? undefined : BRIEF_MAX);

  return (
    <li class={`trouble trouble-${severity}`}>
      <div class="trouble-what">
        <p class="trouble-head">
          <span class="trouble-label">{LABELS[severity]}</span>{" "}
          <strong>
            <Linked of={props} subject={subject}>
              {title}
            </Linked>
          </strong>{" "}
          <Since trouble={trouble} />
        </p>
        <ul class="trouble-causes">
          {causes.map((text, i) => (
            <li key={i}>{withLocalTimes(shortenSharedPaths(text))}</li>
          ))}
          <Examples {...props} />
          <Reporters {...props} />
        </ul>
      </div>
      <div class="trouble-effect">
        {clients === null ? <p>{effect}</p> : <Affected clients={clients} of={props} />}
      </div>
      <p class="trouble-advice">
        <Marked text={advice} />{" "}
        {place && <a href={href(place.parts, place.query)}>{place.title}</a>}
      </p>
    </li>
  );
}

function Reporters({ trouble: { servers = [], serverCount = 0 }, counted }: Props) {
  if (servers.length === 0 || serverCount >= counted) return null;
  const more =
    serverCount > servers.length ? ` and ${numberText(serverCount - servers.length)} more` : "";
  return <li>{`reported by ${servers.join(", ")}${more}`}</li>;
}

function Examples(props: Props) {
  const { trouble, isWhole } = props;
  // A trouble stands for `count` subjects, and `examples` has some of them. Each line is a cause
  // with its examples.
  const lines = [
    ...Map.groupBy(trouble.examples, ({ detail }) => shortenSharedPaths(detail)),
  ].slice(0, isWhole ? undefined : BRIEF_MAX - 1);
  const notShownCount = trouble.count - lines.reduce((sum, [, same]) => sum + same.length, 0);

  return (
    <>
      {lines.map(([detail, same], line) => (
        <li key={detail}>
          {same.map(({ subject }, i) => (
            <span key={subject.id}>
              {i > 0 && ", "}
              <Linked of={props} subject={subject}>
                {subject.id}
              </Linked>
            </span>
          ))}
          {detail !== "" && ` – ${withLocalTimes(detail)}`}
          {line === lines.length - 1 &&
            notShownCount > 0 &&
            `; and ${numberText(notShownCount)} more`}
        </li>
      ))}
    </>
  );
}

const clockFormat = new Intl.DateTimeFormat("en-GB", { timeStyle: "short" });

/**
 * Shows when a trouble began, without seconds. If `isSinceKnown` is false, it may have begun before
 * `since`.
 */
export function Since({ trouble: { since, isSinceKnown } }: { trouble: Trouble }) {
  const [at, now] = [new Date(since), useNow()];
  const isToday = at.toDateString() === new Date(now).toDateString();
  const lasted = durationText(Math.max(1, (now - at.getTime()) / 1000));

  return (
    <time class="trouble-since" dateTime={since} title={timeText(since)}>
      since {isToday ? clockFormat.format(at) : timeText(since).slice(0, -3)}{" "}
      {isSinceKnown ? `(${lasted})` : "or earlier"}
    </time>
  );
}

function Affected({ clients, of: { trouble, isWhole } }: { clients: Clients; of: Props }) {
  const { queriesPerSecond: rate, regionCount, names, nameCount, zoneCount } = clients;
  const regions = clients.regions.slice(0, isWhole ? undefined : BRIEF_MAX);
  const before = trouble.count > 1 ? " before they failed" : " before it failed";
  const when = trouble.kind === "pop-down" ? before : "";
  // A trouble counts each country once, so it does not use the word "region": the overview counts
  // regions of the map, such as states.
  const areas = countText(regionCount, "country or area", "countries or areas");
  const where = regionCount > 0 ? `, for clients in ${areas}` : "";
  const zones = zoneCount > 1 ? `, in ${countText(zoneCount, "zone")}` : "";

  return (
    <>
      <p>
        Affects {nameCount > 0 ? namesText(names, nameCount) + zones : "no steered name"}
        {rate ? `: ${rateText(rate).replace("/s", " queries/s")}${when}` : where}.
      </p>
      <ul class="trouble-regions">
        {regions.map(({ region, queriesPerSecond, pops }) => (
          <li key={region}>
            <strong>{regionText(region)}</strong>
            {queriesPerSecond ? ` ${rateText(queriesPerSecond)}` : ""} →{" "}
            {pops.length === 0 ? "no healthy endpoint" : pops.join(", ")}
          </li>
        ))}
      </ul>
    </>
  );
}
