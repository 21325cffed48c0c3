// SPDX-License-Identifier: Apache-2.0
/**
 * The address of a view: `#/zones/example.org?find=www`. It is in the fragment, so it also works in
 * a folder of a proxy.
 */
import { useEffect, useState } from "preact/hooks";
import { type Query, queryText } from "./client.ts";

export interface Address {
  readonly parts: readonly string[];
  readonly query: URLSearchParams;
}

export function href(parts: readonly string[], query: Query = {}): string {
  return `#/${parts.map(encodeURIComponent).join("/")}${queryText(query)}`;
}

export function go(parts: readonly string[], query: Query = {}): void {
  location.hash = href(parts, query);
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

function addressOf(hash: string): Address {
  const [, path = "", query = ""] = /^#\/([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const parts = path.split("/").filter((part) => part !== "");
  return { parts: parts.map(decoded), query: new URLSearchParams(query) };
}

export function useAddress(): Address {
  const [, setHash] = useState(location.hash);
  useEffect(() => {
    const listener = (): void => setHash(location.hash);
    listener();
    addEventListener("hashchange", listener);
    return () => removeEventListener("hashchange", listener);
  }, []);
  return addressOf(location.hash);
}

/** Changes values in the query of the address. That is no step for the button Back. */
export function setQuery(values: Query): void {
  const { parts, query } = addressOf(location.hash);
  history.replaceState(null, "", href(parts, { ...Object.fromEntries(query), ...values }));
  dispatchEvent(new Event("hashchange"));
}

/** A value that is kept in the address, such as a filter. */
export function useQuery(name: string, otherwise = ""): readonly [string, (to: string) => void] {
  const value = useAddress().query.get(name) ?? otherwise;
  return [value, (to) => setQuery({ [name]: to === otherwise ? "" : to })];
}
