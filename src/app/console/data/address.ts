// SPDX-License-Identifier: Apache-2.0
/**
 * Routing: builds, reads and changes the address of the current view, such as
 * `#/zones/example.org?find=www`. The address is in the URL fragment, so the console also works
 * under a path prefix of a proxy.
 */
import { useEffect, useState } from "preact/hooks";
import { type Query, queryText } from "../../../base/common/api.ts";

export interface Address {
  readonly parts: readonly string[];
  readonly query: URLSearchParams;
}

export function href(parts: readonly string[], query: Query = {}): string {
  return `#/${parts.map(encodeURIComponent).join("/")}${queryText(query)}`;
}

export function navigateTo(parts: readonly string[], query: Query = {}): void {
  location.hash = href(parts, query);
}

function decodePathPart(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

function parseAddress(hash: string): Address {
  const [, path = "", query = ""] = /^#\/([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const parts = path.split("/").filter((part) => part !== "");
  return { parts: parts.map(decodePathPart), query: new URLSearchParams(query) };
}

export function useAddress(): Address {
  const [, setHash] = useState(location.hash);
  useEffect(() => {
    const listener = (): void => setHash(location.hash);
    listener();
    addEventListener("hashchange", listener);
    return () => removeEventListener("hashchange", listener);
  }, []);
  return parseAddress(location.hash);
}

/** Changes values in the query of the address, without adding an entry to the browser's history. */
export function setQuery(values: Query): void {
  const { parts, query } = parseAddress(location.hash);
  history.replaceState(null, "", href(parts, { ...Object.fromEntries(query), ...values }));
  dispatchEvent(new Event("hashchange"));
}

export function useQuery(name: string, defaultValue = ""): readonly [string, (to: string) => void] {
  const value = useAddress().query.get(name) ?? defaultValue;
  return [value, (to) => setQuery({ [name]: to === defaultValue ? "" : to })];
}
