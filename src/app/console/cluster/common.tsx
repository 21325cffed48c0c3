// SPDX-License-Identifier: Apache-2.0
/** Small components that the tabs of the view Cluster share. */

import type { ComponentChildren } from "preact";
import type { ClusterDocument } from "../../../state/revision/documents.ts";
import { href } from "../data/address.ts";
import { useCaller } from "../data/caller.ts";
import { Notice } from "../parts/layout.tsx";
import { SignIn } from "../parts/sign-in.tsx";
import { Marked } from "../parts/values.tsx";
import type { Tone } from "../parts/words.ts";
import { shortenSharedPaths } from "./server-states.ts";

interface TileProps {
  readonly name: string;
  readonly value: ComponentChildren;
  readonly tone?: Tone;
  readonly children: ComponentChildren;
}

export function Tile({ name, value, tone = "", children }: TileProps) {
  return (
    <div class={`card ${tone && `card-${tone}`}`}>
      <dt>{name}</dt>
      <dd class={`cl-value ${tone}`}>{value}</dd>
      <dd class="soft">{children}</dd>
    </div>
  );
}

export function RevisionLink({ number }: { number: number }) {
  if (number === 0) return <>none</>;
  return (
    <a
      class="cl-link"
      href={href(["cluster", "history", String(number)])}
      aria-label={`Revision ${number}`}
    >
      {number}
    </a>
  );
}

export function WhereToChange({ cluster }: { cluster: ClusterDocument }) {
  const servers = cluster.following?.servers.join(" or ") ?? "a server of the cluster";
  return (
    <p class="soft">
      The whole history, and rollouts with their guards, are in the console of {servers}.
    </p>
  );
}

/**
 * Explains that an action needs the role admin. `what` is the plural subject of the sentence, such
 * as "Rollbacks".
 */
export function NeedsAdmin({ what }: { what: string }) {
  return (
    <p class="soft">
      {what} need the role admin, and you have the role {useCaller().role}. <SignIn asAdmin />
    </p>
  );
}

export function Findings(props: { tone: Tone; title: string; lines: readonly string[] }) {
  if (props.lines.length === 0) return null;
  return (
    <Notice tone={props.tone}>
      <strong>{props.title}</strong>
      <ul>
        {props.lines.map((line) => (
          <li key={line}>
            <Marked text={shortenSharedPaths(line)} />
          </li>
        ))}
      </ul>
    </Notice>
  );
}
