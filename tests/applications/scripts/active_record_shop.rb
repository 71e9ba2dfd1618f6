# Active Record, the models of Ruby on Rails, with delayed_job: migrations, the schema dump, four buyers and four workers.
require "active_record"
require "delayed_job_active_record"
require "stringio"

$stdout.sync = true
CLIENTS = 4
ORDERS_EACH = 5

def expect(found, wanted)
  raise "expected #{wanted.inspect}, found #{found.inspect}" unless found == wanted
end

def refused(error)
  yield
  raise "expected #{error}"
rescue error
  nil
end

def concurrently(&work)
  Array.new(CLIENTS) { |client| Thread.new { ActiveRecord::Base.connection_pool.with_connection { work.call(client) } } }.map(&:value)
end

def schema
  ActiveRecord::SchemaDumper.dump(ActiveRecord::Base.connection, StringIO.new).string
end

Dir.mkdir("migrate")
File.write("migrate/1_create_shop.rb", <<~RUBY)
  class CreateShop < ActiveRecord::Migration[6.1]
    def change
      %w[citext hstore pgcrypto pg_trgm].each { |name| enable_extension name }
      create_table :customers, id: :uuid, comment: "Who buys" do |t|
        t.citext :email, null: false, index: { unique: true }
        t.hstore :settings, default: {}
        t.inet :address
        t.integer :orders_count, default: 0, null: false
        t.integer :lock_version, default: 0, null: false
      end
      create_table :products do |t|
        t.string :name, limit: 40, null: false, index: { unique: true }
        t.string :stock
        t.decimal :price, precision: 8, scale: 2, default: 1.5
        t.text :tags, array: true, default: [], index: { using: :gin }
        t.jsonb :details, default: { "size" => 1 }
        t.daterange :season
        t.interval :warranty
        t.binary :picture
      end
      create_table :orders do |t|
        t.references :customer, type: :uuid, foreign_key: { on_delete: :cascade }
        t.references :product, foreign_key: true
        t.integer :shipments, default: 0
        t.datetime :created_at, precision: 6, default: -> { "CURRENT_TIMESTAMP" }
      end
      create_table :delayed_jobs do |t|
        t.integer :priority, :attempts, default: 0, null: false
        t.text :handler, :last_error
        t.datetime :run_at, :locked_at, :failed_at
        t.string :locked_by, :queue
        t.index %i[priority run_at]
      end
    end
  end
RUBY
File.write("migrate/2_change_shop.rb", <<~RUBY)
  class ChangeShop < ActiveRecord::Migration[6.1]
    disable_ddl_transaction!

    def change
      reversible do |direction|
        direction.up { change_column :products, :stock, :integer, using: "stock::integer", default: 0, null: false }
        direction.down { change_column :products, :stock, :string, default: nil, null: true }
      end
      rename_table :orders, :purchases
      rename_column :customers, :orders_count, :purchases_count
      add_check_constraint :products, "stock >= 0", name: "in_stock"
      add_index :products, :name, name: "similar_names", using: :gin, opclass: :gin_trgm_ops, algorithm: :concurrently
      reversible do |direction|
        direction.up { add_index :products, "lower(name)", name: "lower_names" }
        direction.down { remove_index :products, name: "lower_names" }
      end
      add_index :purchases, :created_at, order: { created_at: "DESC NULLS LAST" }, where: "shipments = 0"
    end
  end
RUBY

class Customer < ActiveRecord::Base
  has_many :purchases
end

class Product < ActiveRecord::Base
  attribute :warranty, :interval
end

class Purchase < ActiveRecord::Base
  belongs_to :customer, counter_cache: true
  belongs_to :product
end

Shipment = Struct.new(:purchase) do
  def perform
    Purchase.update_counters(purchase, shipments: 1)
  end
end

ActiveRecord::Base.establish_connection(url: ENV.fetch("DATABASE_URL"), pool: CLIENTS + 1, checkout_timeout: 600)
migrations = ActiveRecord::MigrationContext.new("migrate", ActiveRecord::SchemaMigration)
migrations.migrate

# A project commits its dump, and builds the database of its tests from it.
dump = schema
puts dump
['t.decimal "price", precision: 8, scale: 2, default: "1.5"', 't.jsonb "details", default: {"size"=>1}', 'comment: "Who buys"',
 'default: -> { "gen_random_uuid()" }', 'default: -> { "CURRENT_TIMESTAMP" }', 't.index "lower((name)::text)", name: "lower_names"',
 'opclass: :gin_trgm_ops, using: :gin', 'order: "DESC NULLS LAST", where: "(shipments = 0)"', 't.check_constraint "stock >= 0"',
 'add_foreign_key "purchases", "customers", on_delete: :cascade'].each { |part| expect(dump[part], part) }
migrations.rollback
expect(ActiveRecord::Base.connection.tables.include?("orders"), true)
migrations.migrate
File.write("schema.rb", dump)
load "./schema.rb"
expect(schema, dump)

values = { tags: ["a b", 'c"'], details: { "size" => [1, nil] }, season: Date.new(2024, 3, 1)...Date.new(2024, 6, 1),
           warranty: 2.years + 3.days, picture: "\x00\xff".b, price: BigDecimal("2.25") }
pencil = Product.create!(name: "pencil", stock: CLIENTS * ORDERS_EACH, **values)
expect(pencil.reload.slice(*values.keys).symbolize_keys, values)
Product.upsert_all([{ name: "pencil", price: 3 }, { name: "paper", price: 4 }], unique_by: :name)
expect(Product.order(:id).pluck(:name, :price), [["pencil", 3], ["paper", 4]])
expect(Product.where("name % ?", "pensil").where("tags @> ARRAY[?]", ["a b"]).ids, [pencil.id])
refused(ActiveRecord::ValueTooLong) { Product.create!(name: "x" * 41) }

concurrently do |client|
  # All try to create the same customer, each with a savepoint.
  customer = Customer.transaction { Customer.create_or_find_by!(email: client.even? ? "ann@example.com" : "Ann@example.com") }
  ORDERS_EACH.times do
    product = Product.find(pencil.id)
    product.with_lock do
      product.update!(stock: product.stock - 1)
      Delayed::Job.enqueue(Shipment.new(Purchase.create!(customer_id: customer.id, product: product).id))
    end
  end
end
expect([pencil.reload.stock, Customer.pluck(:purchases_count)], [0, [CLIENTS * ORDERS_EACH]])
refused(ActiveRecord::InvalidForeignKey) { pencil.destroy }

# A worker takes a job with UPDATE … WHERE id IN (SELECT … LIMIT 1 FOR UPDATE).
results = concurrently { |client| Delayed::Worker.new.tap { |worker| worker.name = "worker #{client}" }.work_off }
expect([results.transpose.map(&:sum), Delayed::Job.count], [[CLIENTS * ORDERS_EACH, 0], 0])
expect(Purchase.group(:shipments).count, { 1 => CLIENTS * ORDERS_EACH })
expect(Purchase.find_in_batches(batch_size: 8).map(&:size), [8, 8, 4])

ann, stale = Customer.first, Customer.first
ann.update!(settings: { "theme" => "dark" }, address: "10.1.2.3")
refused(ActiveRecord::StaleObjectError) { stale.update!(address: "10.3.2.1") }
found = Customer.eager_load(purchases: :product).where(products: { name: "pencil" }).where("settings -> 'theme' = 'dark'").limit(1)
expect(found.map { |customer| [customer.address.to_s, customer.purchases.size] }, [["10.1.2.3", CLIENTS * ORDERS_EACH]])

# Statements that were prepared before a migration of another session still run.
concurrently { |client| ActiveRecord::Base.connection.add_column(:products, "extra_#{client}", :integer) }
expect(Product.find(pencil.id).name, "pencil")
Customer.delete_all
expect(Purchase.count, 0)
ActiveRecord::Base.connection.reset_pk_sequence!("purchases")
expect(concurrently { Purchase.create!(product_id: pencil.id).id }.sort, [*1..CLIENTS])
puts "checked"
