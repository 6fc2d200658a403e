// jedis or lettuce. Arguments: which of them, and the port. See run.sh.
import io.lettuce.core.ScanArgs;
import io.lettuce.core.ScanIterator;
import io.lettuce.core.SetArgs;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.params.ScanParams;
import redis.clients.jedis.params.SetParams;

public class Visits {
  static long counted, unknown;

  public static void main(String[] args) throws Exception {
    int port = Integer.parseInt(args[1]);
    long total = args[0].equals("jedis") ? jedis(port) : lettuce(port);
    check(total + " visits", counted <= total && total <= counted + unknown);
    System.out.printf("%d visits acknowledged, %d unknown, %d stored%n", counted, unknown, total);
  }

  static long jedis(int port) throws Exception {
    // The default timeout of 2 s is shorter than a failover.
    var config = DefaultJedisClientConfig.builder().timeoutMillis(5000).build();
    try (var r = redis.clients.jedis.RedisClient.builder().hostAndPort("127.0.0.1", port).clientConfig(config).build()) {
      check("a free lock is taken", "OK".equals(r.set("jedis:lock", "me", SetParams.setParams().nx().ex(600))));
      check("a held lock is not", r.set("jedis:lock", "other", SetParams.setParams().nx().ex(600)) == null);
      r.set("jedis:session", "ada", SetParams.setParams().ex(600));
      count(page -> r.incr("jedis:" + page), () -> r.exists("killed") ? 1 : 0);
      long total = 0;
      String cursor = "0";
      do {
        var page = r.scan(cursor, new ScanParams().match("jedis:page:*").count(5));
        for (String key : page.getResult()) total += Long.parseLong(r.get(key));
        cursor = page.getCursor();
      } while (!cursor.equals("0"));
      check("the session", r.get("jedis:session").equals("ada") && r.ttl("jedis:session") > 0);
      check("the lock is released", r.del("jedis:lock") == 1);
      return total;
    }
  }

  static long lettuce(int port) throws Exception {
    try (var client = io.lettuce.core.RedisClient.create("redis://127.0.0.1:" + port)) {
      var r = client.connect().sync();
      check("a free lock is taken", "OK".equals(r.set("lettuce:lock", "me", SetArgs.Builder.nx().ex(600))));
      check("a held lock is not", r.set("lettuce:lock", "other", SetArgs.Builder.nx().ex(600)) == null);
      r.set("lettuce:session", "ada", SetArgs.Builder.ex(600));
      count(page -> r.incr("lettuce:" + page), () -> r.exists("killed"));
      var pages = ScanIterator.scan(r, ScanArgs.Builder.matches("lettuce:page:*").limit(5)).stream().toArray(String[]::new);
      long total = r.mget(pages).stream().mapToLong(page -> Long.parseLong(page.getValue())).sum();
      check("the session", r.get("lettuce:session").equals("ada") && r.ttl("lettuce:session") > 0);
      check("the lock is released", r.del("lettuce:lock") == 1);
      return total;
    }
  }

  static void count(Consumer<String> visit, LongSupplier killed) throws InterruptedException {
    for (int i = 0, after = 0; after < 64; i++) {
      try {
        visit.accept("page:" + i % 16);
        counted++;
        after += killed.getAsLong();
      } catch (RuntimeException e) {
        if (e.getMessage().startsWith("UNKNOWN")) unknown++;
        else if (!e.getMessage().startsWith("UNAVAILABLE")) throw e;
      }
      Thread.sleep(10);
    }
  }

  static void check(String what, boolean holds) {
    if (!holds) throw new AssertionError(what);
  }
}
