// SPDX-License-Identifier: Apache-2.0
/** The forced states that apply to a subject now, and where each can be ended. */

import type { ForcedStatus } from "../../../state/documents/documents.ts";
import { href } from "../data/address.ts";
import { Notice } from "../parts/layout.tsx";
import { Ago } from "../parts/values.tsx";
import { capitalised } from "../parts/words.ts";
import { authorOf, nameOf, STATE_WORDS } from "./order.ts";

interface PresentProps {
  readonly subject: string;
  readonly states: readonly ForcedStatus[];
  /** Opens the dialog of another subject. */
  readonly open: (subject: string) => void;
}

export function Present({ subject, states, open }: PresentProps) {
  if (states.length === 0) return null;
  return (
    <Notice>
      {states.map((one) => (
        <p key={one.subject}>
          <strong>
            {capitalised(nameOf(one.subject))} is {STATE_WORDS[one.state]}
          </strong>{" "}
          by {authorOf(one)}
          {one.until !== null && (
            <>
              . That ends <Ago at={one.until} />
            </>
          )}
          . {one.reason !== "" && `Reason: ${one.reason}. `}
          <WayOut state={one} isOwn={one.subject === subject} open={open} />
        </p>
      ))}
    </Notice>
  );
}

function WayOut(props: { state: ForcedStatus; isOwn: boolean; open: PresentProps["open"] }) {
  const { subject, source, until, reason } = props.state;
  if (source === "agent") return <>It ends when the drain file on that machine is removed.</>;
  if (source === "discovery") {
    return <a href={href(["steering", "sources"])}>Show the sources of endpoints</a>;
  }
  if (source === "configuration") {
    const isScheduled = until !== null || reason !== "";
    return (
      <>
        To end that, {isScheduled ? "change" : "remove"}{" "}
        <code>{isScheduled ? "active" : "drain: true"}</code> in the{" "}
        <a href={addressOf(subject)}>settings of {nameOf(subject)}</a>.
      </>
    );
  }
  if (props.isOwn) return null;
  return (
    <button type="button" class="link" onClick={() => props.open(subject)}>
      Change the state of {nameOf(subject)}…
    </button>
  );
}

function addressOf(subject: string): string {
  const [, scope, id] = /^(pop|pool):(.*)$/.exec(subject) ?? [];
  if (id === undefined) return href(["steering", "endpoints"], { find: subject });
  return href(["steering", `${scope}s`, id]);
}
