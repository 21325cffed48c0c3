// SPDX-License-Identifier: Apache-2.0
/**
 * The question of Explain in its two forms. The address has the parameters of the API. The form has
 * one field for the client, which takes an address, a subnet or a region.
 */
import { addressFromText, addressText } from "../../../base/common/address.ts";

export interface Typed {
  readonly name: string;
  readonly type: string;
  readonly client: string;
  readonly resolver: string;
  readonly transport: string;
}

export type Parameters = Readonly<
  Record<"name" | "type" | "client" | "subnet" | "region" | "transport", string>
>;

export function typedOf(query: URLSearchParams): Typed {
  const get = (key: string): string => query.get(key) ?? "";
  return {
    name: get("name"),
    type: get("type") || "A",
    client: get("region") || get("subnet") || get("client"),
    resolver: get("subnet") === "" ? "" : get("client"),
    transport: get("transport") || "udp",
  };
}

/** A mistyped address is no region: the API then says what is wrong with it. */
const isAddressLike = (text: string): boolean => /^\d[\d./]*$|^[\da-f]*:/i.test(text);

export function parametersOf(typed: Typed): Parameters {
  const [client, resolver] = [typed.client.trim(), typed.resolver.trim()];
  const rest = {
    name: typed.name.trim(),
    type: typed.type.trim().toUpperCase(),
    transport: typed.transport === "udp" ? "" : typed.transport,
    client: resolver,
    subnet: "",
    region: "",
  };
  if (client === "") return rest;
  if (!isAddressLike(client)) return { ...rest, client: "", region: client };
  if (!client.includes("/") && resolver === "") return { ...rest, client };
  return { ...rest, subnet: subnetOf(client) };
}

/** People type the address of a host. Without a length it is cut as resolvers cut it. */
function subnetOf(text: string): string {
  const [, host = "", length] = /^([^/]*)(?:\/(\d+))?$/.exec(text) ?? [];
  const octets = addressFromText(host);
  if (octets === null) return text;
  const bits = Number(length ?? (octets.length === 4 ? 24 : 56));
  const cut = octets.map((octet, i) => octet & (0xff00 >> Math.min(8, Math.max(0, bits - 8 * i))));
  return `${addressText(cut)}/${bits}`;
}

/** The field of the form that a parameter has come from. */
export function fieldOf(parameter: string, { client, subnet }: Parameters, typed: Typed): string {
  if (parameter === "subnet" || parameter === "region") return "client";
  const isResolver = subnet !== "" || client !== typed.client.trim();
  return parameter === "client" && isResolver ? "resolver" : parameter;
}
