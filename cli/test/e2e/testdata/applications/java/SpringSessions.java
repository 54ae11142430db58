import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.Session;
import org.springframework.session.data.redis.config.annotation.web.http.EnableRedisIndexedHttpSession;
import org.springframework.session.events.AbstractSessionEvent;
import org.springframework.session.events.SessionCreatedEvent;
import org.springframework.session.events.SessionDeletedEvent;
import org.springframework.session.events.SessionExpiredEvent;

/** Spring Session with its index: sessions are found by their user, and their ends are told by keyspace notifications. */
@EnableRedisIndexedHttpSession
public class SpringSessions {
    static final LinkedBlockingQueue<AbstractSessionEvent> events = new LinkedBlockingQueue<>();

    @Bean
    LettuceConnectionFactory connections() {
        String[] address = System.getenv("ADDRESS").split(":");
        return new LettuceConnectionFactory(address[0], Integer.parseInt(address[1]));
    }

    @EventListener
    void heard(AbstractSessionEvent event) {
        events.add(event);
    }

    static void check(boolean ok, String what) {
        if (!ok) {
            throw new AssertionError(what);
        }
    }

    static void expect(Class<?> kind, String session) throws InterruptedException {
        AbstractSessionEvent event = events.poll(60, TimeUnit.SECONDS);
        check(event != null && event.getClass() == kind && event.getSessionId().equals(session), "got " + event + ", want " + kind);
    }

    @SuppressWarnings("unchecked")
    public static void main(String[] args) throws Exception {
        try (var context = new AnnotationConfigApplicationContext(SpringSessions.class)) {
            run(context.getBean(FindByIndexNameSessionRepository.class));
        }
    }

    static <S extends Session> void run(FindByIndexNameSessionRepository<S> sessions) throws Exception {
        S session = sessions.createSession();
        session.setAttribute(FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME, "anna");
        session.setAttribute("cart", "book");
        sessions.save(session);
        expect(SessionCreatedEvent.class, session.getId());
        check("book".equals(sessions.findById(session.getId()).getAttribute("cart")), "attribute");
        Map<String, S> found = sessions.findByPrincipalName("anna");
        check(found.keySet().equals(Set.of(session.getId())), "found " + found);
        sessions.deleteById(session.getId());
        expect(SessionDeletedEvent.class, session.getId());
        check(sessions.findById(session.getId()) == null && sessions.findByPrincipalName("anna").isEmpty(), "deleted");

        S brief = sessions.createSession();
        brief.setMaxInactiveInterval(Duration.ofSeconds(1));
        sessions.save(brief);
        expect(SessionCreatedEvent.class, brief.getId());
        expect(SessionExpiredEvent.class, brief.getId());
    }
}
