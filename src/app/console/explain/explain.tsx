// SPDX-License-Identifier: Apache-2.0
/** Explains why a client gets its answer. The question is in the address, which can be shared. */
import { useEffect, useMemo, useState } from "preact/hooks";
import type { ExplainDocument, FoundName } from "../../../state/documents/documents.ts";
import { setQuery, useAddress } from "../data/address.ts";
import { apiPath, type Refusal } from "../data/client.ts";
import { refresh, useDocument } from "../data/documents.ts";
import { outlines } from "../overview/land.ts";
import { Field, Form } from "../parts/form.tsx";
import { Card, Empty, Notice } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { bareName, regionText } from "../parts/words.ts";
import { Path } from "./path.tsx";
import { fieldOf, parametersOf, type Typed, typedOf } from "./question.ts";
import { verdictOf } from "./verdict.ts";

const TYPES = ["A", "AAAA", "CNAME", "HTTPS", "MX", "NS", "SOA", "SRV", "TXT"];
const TRANSPORTS = ["udp", "tcp"].map((value) => ({ value, title: value.toUpperCase() }));
/** From the last key to the search for names. */
const TYPING_MS = 250;

const pathOf = (typed: Typed): string => apiPath(["explain"], parametersOf(typed));

/** A link may name a policy in place of a name. Returns it until a name of it is in the address. */
function usePolicyOfLink(query: URLSearchParams) {
  const policy = query.has("name") ? "" : (query.get("policy") ?? "");
  const path = policy === "" ? null : apiPath(["steered-names"], { policy });
  const names = useDocument<readonly FoundName[]>(path, Infinity);
  useEffect(() => {
    const { data = [], isOutdated } = names;
    const found = data.find(({ name }) => !name.startsWith("*")) ?? data[0];
    if (found === undefined || isOutdated) return;
    const type = query.get("type") ?? (found.types.includes("A") ? "" : found.types[0]);
    setQuery({ policy: "", name: bareName(found.name), type });
  }, [names.data]);
  return { policy, names };
}

export function Explain() {
  const { query } = useAddress();
  const { policy, names } = usePolicyOfLink(query);
  const asked = useMemo(() => typedOf(query), [query.toString()]);
  const path = asked.name === "" ? null : pathOf(asked);
  // Not polled: the pick among equal endpoints would change while somebody reads it.
  const story = useDocument<ExplainDocument>(path, Infinity);
  const isAtFields = (story.error?.errors.length ?? 0) > 0;
  return (
    <>
      <Question asked={asked} error={story.error} />
      {policy !== "" && (
        <Await of={names}>
          {(found) =>
            found.length === 0 && (
              <Empty>
                No name uses the policy {policy} directly. Enter a name that leads to it.
              </Empty>
            )
          }
        </Await>
      )}
      {path === null && policy === "" && (
        <Empty>Enter a name and a client to see which answer it gets now, and why.</Empty>
      )}
      <div class="explain-result" role="status">
        {path !== null && !isAtFields && story.data && <Lead story={story.data} />}
      </div>
      {path !== null && !isAtFields && (
        <Await of={story}>{(one) => <Details story={one} transport={asked.transport} />}</Await>
      )}
    </>
  );
}

function useSuggestions(name: string): readonly string[] {
  const [find, setFind] = useState("");
  useEffect(() => {
    const timer = setTimeout(() => setFind(name.trim().slice(0, 255)), TYPING_MS);
    return () => clearTimeout(timer);
  }, [name]);
  const { data = [] } = useDocument<readonly FoundName[]>(
    apiPath(["steered-names"], { find }),
    Infinity,
  );
  return [...new Set(data.map((one) => bareName(one.name)))];
}

/** A country is shown by its name, which the API takes too. */
const shown = (asked: Typed): Typed =>
  /^[A-Z]{2}\/[A-Z]{2}$/.test(asked.client)
    ? { ...asked, client: regionText(asked.client) }
    : asked;

function Question({ asked, error }: { asked: Typed; error: Refusal | null }) {
  const [typed, setTyped] = useState(shown(asked));
  useEffect(() => setTyped(shown(asked)), [asked]);
  const names = useSuggestions(typed.name);
  const countries = useMemo(
    () =>
      Object.keys(outlines)
        .flatMap((code) => (code ? [regionText(`/${code}`)] : []))
        .sort(),
    [],
  );
  const field = (name: keyof Typed) => ({
    name,
    value: typed[name],
    onInput: (value: string) => setTyped((old) => ({ ...old, [name]: value })),
    error: (error?.errors ?? [])
      .filter((one) => fieldOf(one.field, parametersOf(asked), asked) === name)
      .map(({ detail }) => detail)
      .join("; "),
  });
  const submit = async (): Promise<void> => {
    setQuery({ policy: "", ...parametersOf(typed) });
    if (pathOf(typed) === pathOf(asked)) await refresh();
  };
  return (
    <div class="card explain-question">
      <Form submit="Explain" onSubmit={submit} isInline>
        <Field
          {...field("name")}
          label="Name"
          placeholder={names[0] ?? "www.example.org"}
          suggestions={names}
          isRequired
        />
        <Field {...field("type")} label="Type" suggestions={TYPES} />
        <Field
          {...field("client")}
          label="Client"
          placeholder="country, region, address or subnet"
          suggestions={countries}
        />
        <Field {...field("resolver")} label="Resolver" placeholder="optional" />
        <Field {...field("transport")} label="Transport" choices={TRANSPORTS} />
      </Form>
    </div>
  );
}

function Lead({ story }: { story: ExplainDocument }) {
  const { text, tone } = verdictOf(story);
  return (
    <Notice tone={tone}>
      <p class="explain-verdict">{text}</p>
      {story.warnings?.map((warning) => (
        <p key={warning}>Warning: {warning}</p>
      ))}
    </Notice>
  );
}

function Details({ story, transport }: { story: ExplainDocument; transport: string }) {
  return (
    <>
      <Card title="How the answer is chosen">
        <Path story={story} transport={transport} />
      </Card>
      <Card title="Reply">
        <pre>{story.replyText.trim() || "No answer is sent."}</pre>
      </Card>
    </>
  );
}
