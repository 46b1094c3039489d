// test: calls the console's record routes as the page does.
import type { ProblemLine } from "../../tools/console/server/records/reading.ts";
import type { SearchQuery } from "../../tools/console/server/records/routes.ts";
import type { Row } from "../../tools/console/server/records/rows.ts";
import type { SearchLine } from "../../tools/console/server/records/search.ts";
import type { TestConsole } from "./api-client.ts";

export async function* linesOf<Line>({ body }: Pick<Response, "body">): AsyncGenerator<Line> {
  let rest = "";
  for await (const text of body!.pipeThrough(new TextDecoderStream())) {
    const lines = (rest + text).split("\n");
    rest = lines.pop()!;
    for (const line of lines) yield JSON.parse(line);
  }
}

/** One request: its last line, with all its rows. Rejects with "KIND: MESSAGE" if it fails. */
export async function searchPage({ api }: TestConsole, json: SearchQuery): Promise<SearchLine> {
  const response = await api.read.records.search.$post({ json });
  const lines = response.ok
    ? await Array.fromAsync(linesOf<SearchLine | ProblemLine>(response))
    : [{ problem: await response.json() } as ProblemLine];
  const last = lines.at(-1)!;
  if ("problem" in last) throw new Error(`${last.problem.kind}: ${last.problem.message}`);
  return { ...last, rows: (lines as SearchLine[]).flatMap(({ rows }) => rows) };
}

export const textOf = ({ value }: Row): string => Buffer.from(value?.base64 ?? "", "base64").toString();
