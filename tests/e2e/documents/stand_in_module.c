/* Lets a real Redis hold, save, load and replicate keys of the type ReJSON-RL, since no package has the
 * module itself. It knows nothing of JSON: JSON.SET at the root stores the text, and every other write is only
 * replicated. STAND-IN.RESULT stores what such a write would leave, and is not replicated.
 * Redis exports one function to modules, with which they look up the others by name. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum { READ = 1, WRITE = 2, ENCODING = 3 };

static int (*get_api)(const char *, void *);
static void *type;

static void *api(const char *name) {
    void *function = NULL;
    get_api(name, &function);
    return function;
}

#define CALL(result, name, ...) ((result (*)())api("RedisModule_" #name))(__VA_ARGS__)

/* RedisJSON reads this double one bit off. */
static const char DOUBLE[] = "0.9943055671991307", MISREAD[] = "0.9943055671991308";

static void *load(void *file, int encoding) {
    if (encoding != ENCODING)
        return NULL;
    void *text = CALL(void *, LoadString, file);
    char *number = strstr(CALL(char *, StringPtrLen, text, NULL), DOUBLE);
    if (number != NULL)
        memcpy(number, MISREAD, strlen(MISREAD));
    return text;
}

static void save(void *file, void *text) { CALL(void, SaveString, file, text); }

static void release(void *text) { CALL(void, FreeString, NULL, text); }

static size_t size_of(const void *text) {
    size_t size;
    CALL(const char *, StringPtrLen, text, &size);
    return size;
}

static int replicate(void *context, void **words, int count) {
    if (count < 3)
        return CALL(int, WrongArity, context);
    CALL(int, ReplicateVerbatim, context);
    return CALL(int, ReplyWithSimpleString, context, "OK");
}

static void store(void *context, void *name, void *text) {
    void *key = CALL(void *, OpenKey, context, name, WRITE);
    CALL(int, ModuleTypeSetValue, key, type, CALL(void *, CreateStringFromString, NULL, text));
    CALL(void, CloseKey, key);
}

static int set(void *context, void **words, int count) {
    if (strcmp(CALL(const char *, StringPtrLen, words[2], NULL), "$") == 0)
        store(context, words[1], words[3]);
    return replicate(context, words, count);
}

static int result(void *context, void **words, int count) {
    store(context, words[1], words[2]);
    return CALL(int, ReplyWithSimpleString, context, "OK");
}

static int get(void *context, void **words, int count) {
    void *key = CALL(void *, OpenKey, context, words[1], READ);
    if (key == NULL)
        return CALL(int, ReplyWithNull, context);
    CALL(int, ReplyWithString, context, CALL(void *, ModuleTypeGetValue, key));
    CALL(void, CloseKey, key);
    return 0;
}

int RedisModule_OnLoad(void *context) {
    struct {
        uint64_t version;
        void *load, *save, *rewrite, *size_of, *digest, *release;
    } methods = {1, load, save, NULL, size_of, NULL, release};
    get_api = *(void **)context;
    CALL(void, SetModuleAttribs, context, "ReJSON", 1, 1);
    type = CALL(void *, CreateDataType, context, "ReJSON-RL", ENCODING, &methods);
    const char *writes[] = {"json.arrappend", "json.arrinsert", "json.arrpop", "json.arrtrim", "json.clear",
                            "json.del", "json.forget", "json.merge", "json.numincrby", "json.nummultby",
                            "json.numpowby", "json.strappend", "json.toggle", NULL};
    for (const char **name = writes; *name != NULL; name++)
        CALL(int, CreateCommand, context, *name, replicate, "write", 1, 1, 1);
    return type == NULL || CALL(int, CreateCommand, context, "json.set", set, "write", 1, 1, 1)
        || CALL(int, CreateCommand, context, "json.get", get, "readonly", 1, 1, 1)
        || CALL(int, CreateCommand, context, "stand-in.result", result, "write", 1, 1, 1)
        || CALL(int, CreateCommand, context, "json.mset", replicate, "write", 1, -1, 3);
}
