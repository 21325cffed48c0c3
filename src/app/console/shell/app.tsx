// SPDX-License-Identifier: Apache-2.0
/**
 * The shell of the console. It finds out who the user is, and renders the view that the address
 * selects. Around every view it shows the navigation, the server's name and the banner of troubles.
 */

import type { ComponentChildren } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
import type { CallerDocument } from "../../../state/documents/documents.ts";
import { href, useAddress } from "../data/address.ts";
import { Caller } from "../data/caller.ts";
import type { Refusal } from "../data/client.ts";
import { answeredAtMs, useDocument } from "../data/documents.ts";
import { Consent, Dialogs, Messages } from "../parts/dialog.tsx";
import { Empty, Notice, View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { Entrance, SignIn } from "../parts/sign-in.tsx";
import { timeText } from "../parts/words.ts";
import { Troubles } from "../troubles/banner.tsx";
import { SessionButtons } from "./sessions.tsx";
import { type ViewRow, views } from "./views.tsx";

const CALLER_CALL = apiCall("getCaller");

export function App({ linkFailure }: { linkFailure: string }) {
  const caller = useDocument(CALLER_CALL);

  if (caller.error?.status === 401) {
    // The last `data` is kept, and shows whether there was a session before.
    const alert = caller.data?.session === undefined ? linkFailure : "Your session has ended.";
    return <Entrance url={caller.error.signInUrl} alert={alert} />;
  }
  if (caller.data === undefined) return <Await of={caller}>{() => null}</Await>;

  return (
    <Caller.Provider value={caller.data}>
      <Frame caller={caller.data} error={caller.error} />
      <Dialogs />
      <Consent />
    </Caller.Provider>
  );
}

/**
 * `error` is that of the last poll of the caller. It means that the page is cut off from the
 * server.
 */
function Frame({ caller, error }: { caller: CallerDocument; error: Refusal | null }) {
  const { parts } = useAddress();
  const offered = views.filter(({ needs }) => caller.operations.includes(needs));
  const view = parts.length === 0 ? offered[0] : offered.find(({ path }) => path === parts[0]);
  const pageHref = href(parts);
  const main = useFocusAfterNavigation(pageHref);

  return (
    <div class={error === null ? "frame" : "frame cut-off"}>
      <header class="side">
        <button type="button" class="skip" onClick={() => main.current!.focus()}>
          Skip to content
        </button>
        <p class="brand">
          <svg viewBox="0 0 24 24" aria-hidden="true">
            <circle cx="12" cy="12" r="10" />
            <path d="m16.5 7.5-2.7 6.3-6.3 2.7 2.7-6.3Z" />
          </svg>
          Azimuth
        </p>
        <Navigation offered={offered} current={view} />
        <Identity caller={caller} />
      </header>
      <main ref={main} tabIndex={-1}>
        {error && <CutOff error={error} />}
        <Boundary key="troubles">
          <Troubles />
        </Boundary>
        {caller.follows.length > 0 && <Following caller={caller} />}
        <div class="view">
          <Boundary key={view?.path} place={pageHref}>
            {view ? <view.Content parts={parts.slice(1)} /> : <Unknown />}
          </Boundary>
        </div>
        <Messages />
      </main>
    </div>
  );
}

/**
 * After navigation, moves the focus to the main area, so that a screen reader announces the new
 * view. A clicked tab keeps the focus.
 */
function useFocusAfterNavigation(pageHref: string) {
  const main = useRef<HTMLElement>(null);
  const isFirstRender = useRef(true);
  useEffect(() => {
    if (isFirstRender.current) isFirstRender.current = false;
    else if (document.activeElement?.closest(".tabs") === null) {
      main.current!.focus({ preventScroll: true });
      scrollTo(0, 0);
    }
  }, [pageHref]);
  return main;
}

function Navigation(props: { offered: readonly ViewRow[]; current: ViewRow | undefined }) {
  return (
    <nav aria-label="Views">
      {props.offered.map((view) => (
        <a
          key={view.path}
          href={href([view.path])}
          aria-current={view === props.current ? "page" : undefined}
        >
          <svg viewBox="0 0 24 24" aria-hidden="true">
            <path d={view.icon} />
          </svg>
          {view.title}
        </a>
      ))}
    </nav>
  );
}

function Identity({ caller }: { caller: CallerDocument }) {
  const { server, name, role } = caller;
  // Sets the window title from the event that each `View` sends.
  useLayoutEffect(() => {
    const listener = (event: Event): void => {
      document.title = `${(event as CustomEvent<string>).detail} – ${server} – Azimuth`;
    };
    document.addEventListener("view", listener);
    return () => document.removeEventListener("view", listener);
  }, [server]);

  return (
    <div class="identity">
      <strong>{server}</strong>
      <span>{name === "" ? `role ${role}` : `${name}, role ${role}`}</span>
      {name === "" && <SignIn />}
      <SessionButtons />
      <a href="./api">API</a>
      <a
        href="https://db-ip.com"
        rel="noreferrer"
        title="The built-in map has IP geolocation by DB-IP"
      >
        DB-IP
      </a>
    </div>
  );
}

/**
 * Shown on a follower (a server without a vote in its cluster), to explain why the views have no
 * buttons for changes. `follows` names the servers on which changes are made.
 */
function Following({ caller: { server, follows, operations } }: { caller: CallerDocument }) {
  return (
    <p class="following soft">
      <strong>{server} is a follower.</strong> Changes are made on {follows.join(" or ")}.
      {operations.includes("drain") && " A drain made here applies only to this server."}
    </p>
  );
}

function CutOff({ error }: { error: Refusal }) {
  const lastAnswerTime = timeText(new Date(answeredAtMs(CALLER_CALL)).toISOString());
  return (
    <div class="notice notice-bad" role="alert">
      <p>
        <strong>{error.message}</strong> What you see is from {lastAnswerTime}. The console keeps
        trying; if the server is one of a cluster, open another one.
      </p>
    </div>
  );
}

function Unknown() {
  return (
    <View title="No such view">
      <Empty>There is nothing at this address, or your token may not see it.</Empty>
    </View>
  );
}

/**
 * An error boundary, so that a rendering error in one view does not break the whole console. It
 * resets when `place` changes.
 */
function Boundary({ place, children }: { place?: string; children: ComponentChildren }) {
  const [error, reset] = useErrorBoundary(reportError);
  useEffect(() => reset(), [place]);
  if (!error) return <>{children}</>;
  return (
    <Notice tone="bad">
      <p>This part cannot be shown: {String(error)}. After an upgrade, load the page again.</p>
    </Notice>
  );
}
