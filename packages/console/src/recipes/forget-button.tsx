import { forgetService } from "./known-services.ts";

/** Ends the alarm of a service that was shut down on purpose. */
export function ForgetButton({ path }: { readonly path: string }) {
  return (
    <button
      type="button"
      class="link forget"
      aria-label={`Forget ${path}`}
      title="This tab has seen the service before. Forget it if it was shut down on purpose."
      onClick={() => forgetService(path)}
    >
      Forget
    </button>
  );
}
