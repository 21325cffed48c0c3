// SPDX-License-Identifier: Apache-2.0
/**
 * The view Steering. It selects the tab, or the page of a policy, pool, POP or endpoint, from the
 * address.
 */
import { Explain } from "../explain/explain.tsx";
import { EndpointPage } from "./endpoint-page.tsx";
import { Endpoints } from "./endpoints.tsx";
import { Frame } from "./frame.tsx";
import { Changes } from "./origin.tsx";
import { PoolPage, Pools, PopPage, Pops } from "./places.tsx";
import { Policies, PolicyPage } from "./policies.tsx";
import { Sources } from "./sources.tsx";

const TABS = [
  ["Policies", Policies],
  ["Pools", Pools],
  ["Endpoints", Endpoints],
  ["POPs", Pops],
  ["Sources", Sources],
  ["Explain", Explain],
] as const;

export function Steering({ parts }: { parts: readonly string[] }) {
  const [first = "policies", id, name] = parts;
  const key = parts.join("/");
  if (first === "changes") return <Changes />;
  if (id !== undefined) {
    if (first === "policies") return <PolicyPage key={key} id={id} />;
    if (first === "pools") return <PoolPage key={key} id={id} />;
    if (first === "pops") return <PopPage key={key} id={id} />;
    if (first === "endpoints" && name) return <EndpointPage key={key} pool={id} name={name} />;
  }

  const [tab, Content] = TABS.find(([title]) => title.toLowerCase() === first) ?? TABS[0];
  return (
    <Frame tab={tab}>
      <Content />
    </Frame>
  );
}
