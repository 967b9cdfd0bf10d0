/* Named properties for the models. `npm run specs` defines CHECK_<name> as 1 or 0 for each; see README.md. */

#define PRINT(text) printf(#text)
#define STOP_IF(name, condition) if :: CHECK_##name && (condition) -> PRINT(found: name\n); assert(false) :: else fi

/* The condition must hold whenever this statement runs. */
#define property(name, condition) STOP_IF(name, !(condition))

/* The condition must hold here in at least one execution. */
#define witness(name, condition) STOP_IF(name, condition)
