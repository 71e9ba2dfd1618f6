import java.math.BigDecimal;
import java.sql.Blob;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.Function;
import javax.persistence.*;
import org.hibernate.LockOptions;
import org.hibernate.Session;
import org.hibernate.SessionFactory;
import org.hibernate.StaleStateException;
import org.hibernate.cfg.Configuration;

/** Hibernate: creates and validates its schema; four clients buy with locks; versions, inheritance, a large object and HQL. */
public class HibernateShop {
    static final int CLIENTS = 4, PURCHASES = 20;
    static SessionFactory sessions;

    @Entity(name = "Item")
    @Inheritance(strategy = InheritanceType.JOINED)
    public static class Item {
        @Id @GeneratedValue Long id;
        @Version int version;
        @Column(unique = true, nullable = false) String name;
        @Column(precision = 8, scale = 2) BigDecimal price = new BigDecimal("2.50");
        int stock = 100;
        @ElementCollection Set<String> tags = new HashSet<>();
    }

    @Entity(name = "Book")
    public static class Book extends Item {
        @Lob Blob cover;
    }

    @Entity(name = "Purchase")
    public static class Purchase {
        @Id @GeneratedValue(strategy = GenerationType.IDENTITY) Long id;
        @Temporal(TemporalType.TIMESTAMP) Date time = new Date();
        @ManyToMany List<Item> items = new ArrayList<>();
    }

    static SessionFactory open(String url, String schemaAction) {
        return new Configuration().addAnnotatedClass(Item.class).addAnnotatedClass(Book.class).addAnnotatedClass(Purchase.class)
            .setProperty("hibernate.connection.url", url).setProperty("hibernate.jdbc.batch_size", "10")
            .setProperty("hibernate.hbm2ddl.auto", schemaAction).buildSessionFactory();
    }

    static <T> T transaction(Function<Session, T> work) {
        Session session = sessions.openSession();
        org.hibernate.Transaction transaction = session.beginTransaction();
        try {
            T result = work.apply(session);
            transaction.commit();
            return result;
        } finally {
            if (transaction.isActive()) transaction.rollback();
            session.close();
        }
    }

    static String rows(String query) {
        return transaction(session -> Arrays.deepToString(session.createQuery(query).list().toArray()));
    }

    public static void main(String[] arguments) throws Exception {
        // The second update reads the tables, keys and indexes of the first through the driver, and must add nothing.
        for (String action : List.of("update", "update", "validate")) sessions = open(arguments[0], action);
        Item pencil = new Item();
        Book book = new Book();
        pencil.name = "Pencil";
        book.name = "Emma";
        book.tags.addAll(List.of("novel", "english"));
        byte[] cover = new byte[100_000];
        new Random(1).nextBytes(cover);
        transaction(session -> {
            book.cover = session.getLobHelper().createBlob(cover);
            return List.of(session.save(pencil), session.save(book));
        });

        Callable<Object> buy = () -> transaction(session -> {
            // Hibernate locks only a class without subclasses. The lock of the book covers the pencil that comes with it.
            Purchase purchase = new Purchase();
            purchase.items.add((Item) session.get(Book.class, book.id, LockOptions.UPGRADE));
            purchase.items.add((Item) session.get(Item.class, pencil.id));
            for (Item item : purchase.items) item.stock--;
            return session.save(purchase);
        });
        ExecutorService clients = Executors.newFixedThreadPool(CLIENTS);
        List<Future<Object>> purchases = clients.invokeAll(Collections.nCopies(PURCHASES, buy));
        clients.shutdown();
        for (Future<Object> purchase : purchases) purchase.get();
        String sold = rows("select i.name, i.stock, count(p), sum(i.price) from Purchase p join p.items i group by i.name, i.stock order by i.name");
        assert sold.equals("[[Emma, 80, 20, 50.00], [Pencil, 80, 20, 50.00]]") : sold;
        assert rows("select name from Item i where 'novel' in elements(i.tags) and size(i.tags) = 2").equals("[Emma]");

        try {
            transaction(session -> { session.update(pencil); return null; });
            assert false : "an old version was saved";
        } catch (StaleStateException expected) {
            assert rows("select version from Item where name = 'Pencil'").equals("[" + PURCHASES + "]");
        }
        assert transaction(session -> {
            try {
                return Arrays.equals(((Book) session.get(Book.class, book.id)).cover.getBytes(1, cover.length), cover);
            } catch (java.sql.SQLException error) {
                throw new IllegalStateException(error);
            }
        });
        // A statement on a class with several tables goes through a temporary table.
        assert transaction(session -> session.createQuery("update Book set price = price * 2 where name like 'E%'").executeUpdate()) == 1;
        transaction(session -> {
            for (Object purchase : session.createQuery("from Purchase order by id").setFirstResult(5).list()) session.delete(purchase);
            return null;
        });
        assert rows("select count(*) from Purchase").equals("[5]");
        assert rows("select price from Item order by name").equals("[5.00, 2.50]");
        System.out.println("checked");
    }
}
