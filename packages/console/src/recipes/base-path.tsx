/** The parts that the pages with a bounded search share. */
import { linkTo, type View } from "../router.ts";

export function BasePathField({ view, base }: { readonly view: View; readonly base: string }) {
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const path = String(new FormData(event.currentTarget as HTMLFormElement).get("base"));
    location.hash = linkTo({ view, path: `/${path.trim().replace(/^\/|\/$/g, "")}` });
  };
  return (
    <form onSubmit={submit}>
      <label>
        Base path <input name="base" defaultValue={base} />
      </label>
    </form>
  );
}

export function IncompleteSearch() {
  return (
    <p class="conflict">
      The search was cut short, because the tree is too large or you may not read all of it. Enter the base path of an
      application to search only its nodes.
    </p>
  );
}

/** Shows why the latest search failed, if it did. */
export function FailedSearch({
  problem,
  hasResult,
}: {
  readonly problem: string | undefined;
  readonly hasResult: boolean;
}) {
  if (problem === undefined) return null;
  return (
    <p class="problem">
      {hasResult && "This page is not up to date. "}
      {problem}
    </p>
  );
}
